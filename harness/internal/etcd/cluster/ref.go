package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// Ref names a member: by its name in its cluster ("alpha/m1"), or by its role ("alpha/leader"), which World.Resolve looks up when it is
// called.
type Ref struct{ Cluster, Member string }

// Roles select a member by what it does. They never collide with member names.
const (
	// RoleLeader is the member that a majority follows.
	RoleLeader = "leader"
	// RoleFollower is the first running member, in order, that does not lead.
	RoleFollower = "follower"
	// RoleWatched is the first member, in order, that serves one of the manager's watches. For a manager without a watch, it is the member
	// that got its last request or lease renewal.
	RoleWatched = "watched"
)

// Roles returns all roles.
func Roles() []string { return []string{RoleLeader, RoleFollower, RoleWatched} }

var memberName = regexp.MustCompile(`^m[1-9][0-9]*$`)

// IsMemberName reports whether text has the form of a member's name, such as m1.
func IsMemberName(text string) bool { return memberName.MatchString(text) }

// ParseRef parses the output of Ref.String. The member or role may be in any letter case. The error describes the expected format.
func ParseRef(text string) (Ref, error) {
	cluster, member, found := strings.Cut(text, "/")
	member = strings.ToLower(member)
	switch {
	case !found || engine.Spec{Name: cluster, Members: 1}.Check() != nil:
		return Ref{}, fmt.Errorf("member %q: want a cluster and a member in it, such as alpha/m1 or alpha/%s", text, RoleLeader)
	case !IsMemberName(member) && !slices.Contains(Roles(), member):
		return Ref{}, fmt.Errorf("member %q: %q is neither a member's name, such as m1, nor one of the roles %s", text, member,
			strings.Join(Roles(), ", "))
	}
	return Ref{cluster, member}, nil
}

func (r Ref) String() string { return r.Cluster + "/" + r.Member }

// Ref returns the reference itself, so that a Ref is a [Referrer] as a [Member] is.
func (r Ref) Ref() Ref { return r }

// Referrer names a member. It is a [Ref] or a [Member].
type Referrer interface{ Ref() Ref }

// UnattachedError means that no member has the role [RoleWatched].
type UnattachedError struct{ Cluster *Cluster }

func (e *UnattachedError) Error() string {
	return fmt.Sprintf("cluster %s: the manager has neither a watch nor a connection there now", e.Cluster)
}

// Resolve finds the member that a name or a role currently refers to, as [Cluster.Member] does.
func Resolve(c *Cluster, member string) (*Member, error) {
	all, err := ResolveAll(c, member)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// ResolveAll is like [Resolve], but returns all members that have a role, in order. It returns at least one member, or an error.
func ResolveAll(c *Cluster, member string) ([]*Member, error) {
	switch member {
	case RoleLeader:
		leader, err := c.awaitLeader()
		return []*Member{leader}, err
	case RoleFollower:
		leader, err := c.awaitLeader()
		if err != nil {
			return nil, err
		}
		if others := c.runningExcept(leader); len(others) > 0 {
			return others, nil
		}
		return nil, fmt.Errorf("cluster %s has no running follower", c)
	case RoleWatched:
		if on := c.AttachedMembers(); len(on) > 0 {
			return on, nil
		}
		return nil, &UnattachedError{c}
	}
	members := c.Members()
	if i := slices.IndexFunc(members, func(m *Member) bool { return m.name == member }); i >= 0 {
		return members[i : i+1], nil
	}
	return nil, fmt.Errorf("cluster %s has no member %q, only %v", c, member, members)
}
