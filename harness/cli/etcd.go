package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

func newEtcd() *cobra.Command {
	root := &cobra.Command{
		Use:   "etcd COMMAND",
		Short: "List, build and remove the versions of etcd that --etcd runs",
		Long: "List, build and remove the versions of etcd that --etcd runs. Each version is built once, on first use or by etcd\n" +
			"build. Sources come from the Go module proxy, and binaries go to your cache directory. --etcd needs Linux.",
		Example: "  etcd list\n  etcd build 3.5.21 3.6.17\n  etcd remove 3.5.21",
		Args:    cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.Help()
			}
			return suggest.Unknown("etcd command", args[0], mapSlice(c.Commands(), (*cobra.Command).Name))
		},
	}
	each := func(do func(c *cobra.Command, version string) error) func(*cobra.Command, []string) error {
		return func(c *cobra.Command, args []string) error {
			versions, err := binaries.Parse(strings.Join(args, ","))
			if err != nil {
				return err
			}
			for _, v := range versions {
				if err := do(c, v); err != nil {
					return err
				}
			}
			return nil
		}
	}
	root.AddCommand(
		&cobra.Command{
			Use: "list", Short: "List the built versions and their paths", Args: noArguments, RunE: listEtcd,
		},
		&cobra.Command{
			Use: "build VERSION...", Short: "Build versions of etcd", Args: atLeastOneArgument("versions, such as 3.5.21"),
			RunE: each(func(c *cobra.Command, version string) error {
				if err := buildEtcd(c.Context(), version, c.ErrOrStderr()); err != nil {
					return incompleteError{err}
				}
				return nil
			}),
		},
		&cobra.Command{
			Use: "remove VERSION...", Short: "Remove built versions", Args: atLeastOneArgument("versions, such as 3.5.21"),
			RunE: each(func(_ *cobra.Command, version string) error {
				store, err := binaries.UserStore()
				if err == nil {
					err = store.Remove(version)
				}
				if errors.Is(err, os.ErrNotExist) {
					return fmt.Errorf("etcd %s is not built; see etcd list", version)
				}
				return err
			}),
		},
	)
	return root
}

func listEtcd(c *cobra.Command, _ []string) error {
	store, err := binaries.UserStore()
	if err != nil {
		return err
	}
	versions, err := store.List()
	if err != nil {
		return err
	}
	if len(versions) == 0 {
		fmt.Fprintf(c.ErrOrStderr(), "none is built in %s\n", store.Dir)
	}
	for _, v := range versions {
		fmt.Fprintf(c.OutOrStdout(), "%s  %s\n", v, store.Path(v))
	}
	return nil
}
