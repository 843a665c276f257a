package redact

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestValuesAreHiddenInEveryEncoding(t *testing.T) {
	const value = "p<w>/\"é😀\\ 50%41?~"
	quoted, err := json.Marshal(value)
	require.NoError(t, err)
	s := SecretsIn(map[string]string{"/db": value})
	for logged, want := range map[string]string{
		value:                         "***",
		string(quoted):                `"***"`,
		strconv.Quote(string(quoted)): `"\"***\""`,
		strconv.QuoteToASCII(value):   `"***"`,
		url.PathEscape(value):         "***",

		`p<w>\/\"\u00e9\ud83d\ude00\\ 50%41?~`:          "***",
		`b'p<w>/"\xc3\xa9\xf0\x9f\x98\x80\\ 50%41?~'`:   "b'***'",
		`p<w>/\"\303\251\360\237\230\200\\ 50%41?~`:     "***",
		base64.StdEncoding.EncodeToString(quoted):       "***",
		base64.RawURLEncoding.EncodeToString(quoted):    "***",
		"x" + base64.StdEncoding.EncodeToString(quoted): "***",
	} {
		require.Equal(t, "read "+want+" from /db", s.Hide("read "+logged+" from /db"), logged)
	}
}

func TestPartsOfValuesAreHidden(t *testing.T) {
	s := SecretsIn(map[string]string{
		"/json":  `{"database": {"password": "in\u002da-field", "pin": 123456789, "inner": "{\"key\": \"in-a-string\"}"}, "mode": "fast"}`,
		"/lines": "BEGIN\r\nin-the-first-line\r\ntoken: 'in-a-setting'\r\nKEY=in-a-variable",
		"/url":   "postgres://app:in%2Fa-url@db/shop",
		"/dsn":   "app:in-a-dsn@tcp(db)/shop",
		"/short": "1234567",
		"/token": "overlapping", "/longer": "overlapping-values", "/shifted": "values-overlap",
	})
	for _, part := range []string{
		"in-a-field", "123456789", "in-a-string", "in-the-first-line", "in-a-setting", "in-a-variable", "in/a-url", "in-a-dsn",
		"overlapping", "overlapping-values-overlap",
	} {
		require.Equal(t, "got ***.", s.Hide("got "+part+"."), part)
	}
	const harmless = "the database password of /token is fast, 1234567 overlap"
	require.Equal(t, harmless, s.Hide(harmless))
}

func TestPasswordInListOfSettingsIsHidden(t *testing.T) {
	for dsn, password := range map[string]string{
		"host=db password=hunter;22 sslmode=disable":        "hunter;22",
		"host=db password = 'correct horse' user=app":       "correct horse",
		"Server=db;Password=correct horse;Database=shop":    "correct horse",
		`host=db password=hunter222 options="-c x"`:         "hunter222",
		"host=db passwd=hunter222 user=app":                 "hunter222",
		"Pwd=hunter222;Server=db":                           "hunter222",
		"Driver=x;PWD={hunter222};Database=shop":            "hunter222",
		"Server=db; Pwd=hunter222":                          "hunter222",
		"jdbc:postgresql://db/x?password=hunter%2F22&ssl=1": "hunter/22",
		`{"dsn": "db:6379,password=hunter222,name=shop"}`:   "hunter222",
	} {
		assert.Equal(t, "got ***.", SecretsIn(map[string]string{"/db": dsn}).Hide("got "+password+"."), dsn)
	}
	assert.Equal(t, "in /srv/shop", SecretsIn(map[string]string{"/env": "HOME=/root PWD=/srv/shop"}).Hide("in /srv/shop"))
}

func TestExcerptHidesADividedSecret(t *testing.T) {
	var long strings.Builder
	for i := range 2000 {
		fmt.Fprint(&long, i)
	}
	s := SecretsIn(map[string]string{"/long": long.String()})
	line := "read " + long.String() + " today"
	require.Equal(t, "read ***", s.Excerpt(line, 0, 7))
	require.Equal(t, "*** today", s.Excerpt(line, len(line)-8, len(line)))
}

// The test has 50,000 secrets. It would take minutes if Hide compared each line with each secret.
func TestManyValuesAreAllHidden(t *testing.T) {
	keys := map[string]string{}
	for i := range 50_000 {
		keys[strconv.Itoa(i)] = fmt.Sprintf(`{"token": "secret-%d"}`, i)
	}
	s := SecretsIn(keys)
	for i := 0; i < len(keys); i += 7 {
		require.Equal(t, "got ***, secret-x", s.Hide(fmt.Sprintf("got secret-%d, secret-x", i)))
	}
}

func TestPlainWordIsSecretOnlyByName(t *testing.T) {
	s := SecretsIn(map[string]string{
		"/net/config":    `{"Data":{"PublicKey":"a2V5a2V5a2V5"},"Backend":{"Type":"wireguard"},"Bind":"127.0.0.1"}`,
		"/app/mode":      "Production\n",
		"/app/yaml":      "passwords:\n  alice: sunflower\nstore: registry\nauth:\n  type: kerberos\ntokens:\n- moonlight\n",
		"/app/json":      `{"secrets": {"a": "butterfly", "b": ["chocolate"]}, "level": "CRITICAL"}`,
		"/app/toml":      "password = \"pineapple\"\nrole = \"follower\"",
		"/app/dsn":       "app:trombone@db",
		"/db/password":   "swordfish",
		"/secrets/db":    "elephants",
		"/app/generated": "qzxkvbwa",
	})
	const log = "wireguard.go:88] registry on 127.0.0.1: Production, kerberos, CRITICAL, follower"
	require.Equal(t, log, s.Hide(log))
	for secret := range strings.FieldsSeq("sunflower moonlight butterfly chocolate pineapple trombone swordfish elephants qzxkvbwa") {
		require.Equal(t, "got ***", s.Hide("got "+secret))
	}
}
