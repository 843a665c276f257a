package cluster

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// The users of a cluster with authentication. The manager's user may read and write all keys, and nothing else.
const (
	rootUser     = "root" // etcd requires this name for its administrator
	managerUser  = "manager"
	userPassword = "secret"
)

// Auth reports whether the cluster has users, so that authentication can be turned on and off.
func (c *Cluster) Auth() bool { return c.auth }

// createUsers creates the users of a cluster and turns authentication on. It blocks until that is done, or ctx ends.
func (c *Cluster) createUsers(ctx context.Context) error {
	all := string([]byte{0})
	for _, step := range []struct {
		what string
		do   func(context.Context, engine.Direct) error
	}{
		{"add user root", func(ctx context.Context, d engine.Direct) error {
			return errOnly(d.UserAdd(ctx, rootUser, userPassword))
		}},
		{"add role root", func(ctx context.Context, d engine.Direct) error { return errOnly(d.RoleAdd(ctx, rootUser)) }},
		{"grant role root", func(ctx context.Context, d engine.Direct) error {
			return errOnly(d.UserGrantRole(ctx, rootUser, rootUser))
		}},
		{"add user manager", func(ctx context.Context, d engine.Direct) error {
			return errOnly(d.UserAdd(ctx, managerUser, c.password()))
		}},
		{"add role manager", func(ctx context.Context, d engine.Direct) error { return errOnly(d.RoleAdd(ctx, managerUser)) }},
		{"grant permission", func(ctx context.Context, d engine.Direct) error {
			return errOnly(d.RoleGrantPermission(ctx, managerUser, all, all, clientv3.PermissionType(clientv3.PermReadWrite)))
		}},
		{"grant role manager", func(ctx context.Context, d engine.Direct) error {
			return errOnly(d.UserGrantRole(ctx, managerUser, managerUser))
		}},
	} {
		err := c.requestChange(ctx, step.what, func(ctx context.Context, d engine.Direct) error {
			err := step.do(ctx, d)
			if errors.Is(err, rpctypes.ErrUserAlreadyExist) || errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
				return nil // an earlier attempt succeeded, but its response was lost
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return c.EnableAuth(ctx)
}

// errOnly discards a call's response and returns its error.
func errOnly[T any](_ T, err error) error { return err }

// EnableAuth turns authentication on. It blocks until the cluster has done it, or ctx ends. From then on requests of clients without a
// valid token are refused; watches that are open continue.
func (c *Cluster) EnableAuth(ctx context.Context) error {
	return c.requestChange(ctx, "enable authentication", func(ctx context.Context, d engine.Direct) error {
		return errOnly(d.AuthEnable(ctx))
	})
}

// DisableAuth turns authentication off. It blocks until the cluster has done it, or ctx ends. All tokens become invalid.
func (c *Cluster) DisableAuth(ctx context.Context) error {
	return c.requestChange(ctx, "disable authentication", func(ctx context.Context, d engine.Direct) error {
		return errOnly(d.AuthDisable(ctx))
	})
}

// ExpireTokens invalidates all tokens of the manager's user by setting the same password again. It blocks until the cluster has done it, or
// ctx ends.
func (c *Cluster) ExpireTokens(ctx context.Context) error {
	return c.requestChange(ctx, "expire tokens", func(ctx context.Context, d engine.Direct) error {
		return errOnly(d.UserChangePassword(ctx, managerUser, c.password()))
	})
}

// Login returns the manager's credentials, empty if the cluster has no users.
func Login(c *Cluster) (user, password string) {
	if c.auth {
		user, password = managerUser, c.password()
	}
	return user, password
}

// password returns the password of the manager's user.
func (c *Cluster) password() string { return fmt.Sprint(userPassword, c.passwords.Load()) }

// ChangePassword gives the manager's user a new password, which a manager gets with its next Apply. It blocks until the cluster has done
// it, or ctx ends; after an error either password may be valid. All tokens become invalid, and watches that are open continue.
func (c *Cluster) ChangePassword(ctx context.Context) error {
	c.passwords.Add(1)
	return c.ExpireTokens(ctx)
}

// requestChange calls [Cluster.Do], and prefixes any error with what, a description of the change.
func (c *Cluster) requestChange(ctx context.Context, what string, do func(context.Context, engine.Direct) error) error {
	if err := c.Do(ctx, do); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}
