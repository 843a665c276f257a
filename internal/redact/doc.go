// Package redact keeps secrets out of what is printed or saved.
//
// [Hide] recognizes a secret in a command or a URL by its place, such as after --password. [Secrets] remembers the values from such places,
// and hides them in any text, such as a program's log.
//
// These secrets are replaced with [Hidden]. The words env and files refer to the settings of stormwatch.yaml.
//
//   - the user and the query values of a URL, except the values of common parameters such as format;
//   - the value of an option or variable whose name ends in password, token, secret or a similar word. Ordinary words such as bypass do not
//     count;
//   - the password in NAME:PASSWORD@host;
//   - the password in NAME:PASSWORD, if that text follows -u, or an option or variable whose name ends in user;
//   - the password options of common clients, such as mysql -p and redis-cli -a;
//   - in env and files, the value of a setting whose name contains a word such as password, even if the value is a list or has several
//     lines. The word key counts only if no letter follows it. A name such as TOKEN_FILE or KEY_PREFIX does not count;
//   - in env and files, private keys in PEM format.
package redact
