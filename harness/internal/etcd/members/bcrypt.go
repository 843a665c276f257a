package members

import "golang.org/x/crypto/bcrypt"

// BcryptCost is the bcrypt cost with which the members hash passwords. It is the minimum, because at etcd's default cost each login would
// waste about 50 ms of CPU time.
const BcryptCost = uint(bcrypt.MinCost)
