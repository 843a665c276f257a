package terminal

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagGroup is a heading of the help, and the commands or flags below it.
type FlagGroup struct {
	Title string
	// Names lists the commands or flags in the order to print, separated by spaces. Flags that a command lacks are skipped.
	Names string
	// Note is a sentence above the flags.
	Note string
}

// HiddenTitle is the title of the groups that the help omits, because only Stormwatch's own development uses them. They are not marked as
// hidden in cobra, so shells still complete them.
const HiddenTitle = "Hidden"

// Flags returns the flags of the group that a command has.
func (g FlagGroup) Flags(cmd *cobra.Command) (list []*pflag.Flag) {
	for name := range strings.FieldsSeq(g.Names) {
		if f := cmd.Flags().Lookup(name); f != nil {
			list = append(list, f)
		}
	}
	return list
}

// Commands returns the commands of the group.
func (g FlagGroup) Commands(root *cobra.Command) (list []*cobra.Command) {
	for name := range strings.FieldsSeq(g.Names) {
		if i := slices.IndexFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
			list = append(list, root.Commands()[i])
		}
	}
	return list
}
