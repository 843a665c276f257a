package redact

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSecretsOfVariablesAreHidden(t *testing.T) {
	for _, variable := range []string{
		"VAULT_UNSEAL_KEY=hunter2", "UNSEAL=hunter2", "KEY_1=hunter2", "PGPASSWORD=hunter2", "db_pass=hunter2", "APIKEY=hunter2",
		"TOKENS=hunter1,hunter2", "DB=postgres://me:hunter2@db/x", "OPTIONS=--password hunter2", "PGPASSWORD_SUPERUSER=hunter2",
	} {
		require.Equal(t, "got ***", SecretsOfSettings([]string{variable}, nil).Hide("got hunter2"), variable)
	}
	for _, variable := range []string{
		"LOG_LEVEL=shop", "KEY_PREFIX=shop", "TOKEN_FILE=shop", "KEYSPACE=shop", "AUTHOR=shop", "PWD=shop", "AUTH_USER=shop",
		"keyCount=shop", "etcdKeyRoot=shop",
	} {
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

func TestWholeValuesInFilesAreHidden(t *testing.T) {
	for content, secrets := range map[string][]string{
		"password: correct horse battery # shop\nname: shop":       {"correct horse battery"},
		"password = correct horse battery\r\nname = shop\r\n":      {"correct horse battery"},
		"requirepass correct horse battery\ndir shop":              {"correct horse battery"},
		"password: correct horse\n  battery staple\nname: shop":    {"correct horse", "battery staple"},
		"password:\n  correct horse\nname: shop":                   {"correct horse"},
		"db_password: $ecretPassw0rd":                              {"$ecretPassw0rd"},
		`{"password": "$2a$10$abcdef", "name": "shop"}`:            {"$2a$10$abcdef"},
		"password: ${PW:-hunter2}":                                 {"hunter2"},
		`secret: "/slashBase64Secret+x=="`:                         {"/slashBase64Secret+x=="},
		"secret_key: /wJalrXUtnFEMI/K7MDENG":                       {"/wJalrXUtnFEMI/K7MDENG"},
		"a:\n  token: |\n    first-1\n\n    b: two\n  name: shop":  {"first-1", "b: two"},
		"- token: >- # long\n    first-1\n    second-2\n- shop":    {"first-1", "second-2"},
		"password: &pw !!str hunter2":                              {"hunter2"},
		"password: 'it''s mine'":                                   {"it's mine"},
		"password: \"first-1\n  second-2\"":                        {"first-1", "second-2"},
		"db: {password: correct horse, name: shop}":                {"correct horse"},
		"api_keys: [swordfish]":                                    {"swordfish"},
		"password=#hunter2":                                        {"#hunter2"},
		"password: ab{cd}ef":                                       {"ab{cd}ef"},
		"password=[hun\"ter2":                                      {"[hun\"ter2"},
		"tokens:\n- first-1\n- 'second-2'\nnames:\n- shop":         {"first-1", "second-2"},
		"unseal_keys = [\n  \"first-1\",\n  \"second-2\"\n]\nshop": {"first-1", "second-2"},
		"password = \"\"\"\nfirst-1\nsecond-2\"\"\"\nshop":         {"first-1", "second-2"},
		"token = <<-EOT\nfirst-1\nEOT\nshop":                       {"first-1"},
		"env:\n- name: DB_PASSWORD\n  value: hunter2":              {"hunter2"},
		`<add key="DbPassword" value="hunter2"/>`:                  {"hunter2"},
		"<password>\n  a&amp;b c\n</password>":                     {"a&b c"},
		"<token a='b'><![CDATA[a<b>c]]></token>":                   {"a<b>c"},
		"machine shop login me password hunter2":                   {"hunter2"},
		"shop --password \\\n  hunter2":                            {"hunter2"},
	} {
		s := SecretsOfSettings(nil, map[string]string{"app.conf": content})
		for _, secret := range secrets {
			assert.Equal(t, "shop got *** here", s.Hide("shop got "+secret+" here"), content)
		}
	}
	require.Equal(t, "*** ***", SecretsOfSettings(nil, map[string]string{"tokens": "first-1\nsecond-2\n"}).Hide("first-1 second-2"))
}

func TestOtherValuesInFilesStayVisible(t *testing.T) {
	const file = "auth:\n  enabled: true\n  realm: shop\ntls_key: /Users/me/key.pem\nkey: /leader\nsecret: ${FROM_ENV}\n" +
		"token: '{alpha.password}'\nkeys:\n- /services/a\nsort_keys: [region]\npassword:\nhost: db.example\n"
	require.Equal(t, file, SecretsOfSettings(nil, map[string]string{"app.yaml": file}).Hide(file))
}
