// Package help groups the texts that the command explain and the manual share with the tests of package etcdtest.
package help
