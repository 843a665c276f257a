package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecretsOfVariablesAreHidden(t *testing.T) {
	for _, variable := range []string{
		"VAULT_UNSEAL_KEY=hunter2", "UNSEAL=hunter2", "KEY_1=hunter2", "PGPASSWORD=hunter2", "db_pass=hunter2", "APIKEY=hunter2",
		"TOKENS=hunter1,hunter2", "DB=postgres://me:hunter2@db/x", "OPTIONS=--password hunter2",
	} {
		require.Equal(t, "got ***", SecretsOfSettings([]string{variable}, nil).Hide("got hunter2"), variable)
	}
	for _, variable := range []string{"LOG_LEVEL=shop", "KEY_PREFIX=shop", "TOKEN_FILE=shop", "KEYSPACE=shop", "AUTHOR=shop", "PWD=shop"} {
		require.Equal(t, "got shop", SecretsOfSettings([]string{variable}, nil).Hide("got shop"), variable)
	}
}

func TestSecretsOfFilesAreHidden(t *testing.T) {
	for name, content := range map[string]string{
		"app.hcl":    `storage "shop" { path = "shop" password = "hunter2" }`,
		"app.ini":    "name = shop\nsigning_key = hunter2\n",
		"app.yaml":   "db:\n  name: shop\n  secret: 'hunter2'\n",
		"app.json":   `{"name":"shop","encryptionKey":"hunter2"}`,
		"app.xml":    "<db><name>shop</name><password>hunter2</password></db>",
		"redis.conf": "dir shop\nrequirepass hunter2\n",
		"start.sh":   "shop --token hunter2\n",
		"token":      "hunter2\n",
		"tls.pem":    "-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----\n",
	} {
		require.Equal(t, "shop got ***", SecretsOfSettings(nil, map[string]string{name: content}).Hide("shop got hunter2"), name)
	}
}
