// Package workspace builds a user's Go module together with Stormwatch, through a go.work, so that none of the user's files change.
// [TestCommand] runs the user's tests, [Init] creates the folder of stormwatch init, and [Program.Checkout] prepares the build of an
// earlier commit.
package workspace
