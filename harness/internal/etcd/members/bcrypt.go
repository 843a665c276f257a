package members

import "golang.org/x/crypto/bcrypt"

// BcryptCost is the lowest cost of checking a password. At etcd's default, each login takes about 50 ms of CPU time, which is irrelevant to
// the tests.
const BcryptCost = uint(bcrypt.MinCost)
