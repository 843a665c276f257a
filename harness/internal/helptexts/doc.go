// Package helptexts groups the explanatory texts that "stormwatch explain", the manual and the tests of package etcdtest share.
package helptexts
