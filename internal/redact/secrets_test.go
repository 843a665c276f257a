package redact

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHideMasksSecretsInCommands(t *testing.T) {
	for typed, shown := range map[string]string{
		"http://me:hunter2@127.0.0.1:8080/view":             "http://***@127.0.0.1:8080/view",
		"http://hunter2@host/view?token=hunter2&k=hunter2#": "http://***@host/view?token=***&k=***#",
		"http://auth:8080/view?port={port}":                 "http://auth:8080/view?port={port}",
		"client --password hunter2 alpha={alpha}":           "client --password *** alpha={alpha}",
		"client --db-password='hunter 2' {alpha}":           "client --db-password=*** {alpha}",
		`client --password 'hunter'\''2' {alpha}`:           "client --password *** {alpha}",
		`client -token "hunter \"2\"" {alpha}`:              "client -token *** {alpha}",
		"PGPASSWORD=hunter2 exec psql {alpha}":              "PGPASSWORD=*** exec psql {alpha}",
		"ETCDCTL_USER=root:hunter2 client":                  "ETCDCTL_USER=root:*** client",
		`DB_USER="root:hunter 2" client`:                    `DB_USER="root:***" client`,
		"client --etcd-user root:hunter2; true":             "client --etcd-user root:***; true",
		"client -etcd.username='root:hunter 2'":             "client -etcd.username='root:***'",
		"client --dsn 'root:hun/t@r:2@tcp(db)/x'":           "client --dsn 'root:***@tcp(db)/x'",
		"DSN=root:hunter2@db:3306/x client":                 "DSN=root:***@db:3306/x client",
		"client root:hunter2@/x":                            "client root:***@/x",
		"curl -u me:hunter2 {alpha}":                        "curl -u me:*** {alpha}",
		"curl -H 'Authorization: Bearer hunter2' {alpha}":   "curl -H 'Authorization: Bearer ***' {alpha}",
		"curl -H 'X-Api-Key: hunter2' {alpha}":              "curl -H 'X-Api-Key: ***' {alpha}",
		`curl -d '{"secret": "hunter2"}' {alpha}`:           `curl -d '{"secret": ***}' {alpha}`,
		`sh -c 'client --token hunter2; sleep 1' {alpha}`:   `sh -c 'client --token ***; sleep 1' {alpha}`,
	} {
		require.Equal(t, shown, Hide(typed))
		require.Equal(t, shown, Hide(shown))
	}
	for _, harmless := range []string{
		`python3 client.py --port {port} alpha={alpha} --no-auth beta={beta} 2>&1`,
		`client --password "$PASSWORD" --token $TOKEN --password-file secret.txt --token --verbose {alpha}`,
		"docker run --rm -u 1000:1000 -p 8080:80 --network host image:latest {alpha}",
		"http://127.0.0.1:{port}/view",
		`docker run image:v1@sha256:0a1b --user "root:$PW" --user root:$PW root:${PW}@tcp(db)/x python3 -u client.py`,
		"python3 -u client.py --user-url http://host:80 --user http://host:80 -url=host:80",
		"etcdctl --user {alpha.user}:{alpha.password} --password={beta.password} http://{alpha.user}:{alpha.password}@{alpha.hosts}",
		"client --auth=true --client-cert-auth false {alpha}",
	} {
		require.Equal(t, harmless, Hide(harmless))
	}
}

func TestHideWordsKeepsProgramAndPlaceholders(t *testing.T) {
	for typed, shown := range map[string]string{
		"python3 ask.py {port}":              "python3 ask.py {port}",
		"mysql -phunter2 --port={port} shop": "mysql *** --port={port} ***",
		"TOKEN=hunter2 ./ask":                "TOKEN=*** ***",
	} {
		require.Equal(t, shown, HideWords(typed))
	}
}

func TestHideFlagsMasksEveryOccurrence(t *testing.T) {
	require.Equal(t, "--exec 'PASSWORD=***; client *** {alpha}' --view 'http://127.0.0.1/***' --poll 5s",
		HideFlags("--exec 'PASSWORD=exec; client exec {alpha}' --view http://127.0.0.1/exec --poll 5s"))
}

func TestSecretsAreHiddenInOutput(t *testing.T) {
	s := SecretsOf("http://me:hunter%202@host/?k=abc", `client --password 'the "key"'`)
	require.Equal(t, `me: "***" and ***, abc`, s.Hide(`me: "hunter 2" and hunter%202, abc`))
	err := errors.New("refused")
	require.Same(t, err, s.HideError(err))
	require.EqualError(t, s.HideError(errors.New("no such user: hunter 2")), "no such user: ***")
	require.NoError(t, s.HideError(nil))
	require.Equal(t, "x", Secrets{}.Hide("x"))
}

func TestHideFlagsHidesOnlySecrets(t *testing.T) {
	for typed, shown := range map[string]string{
		"--ask 'curl -fsS -m 1 http://127.0.0.1:{port}/v?format=json'": "",
		"--ask 'client -port 80 -a all' --env KEY_PREFIX=/services/":   "",
		"--env 'PASSWORD={alpha.password}' --env AUTH=false":           "",
		"--ask 'mysql -h db -phunter2 shop'":                           "--ask 'mysql -h db -p*** shop'",
		"--ask 'redis-cli -p {port} -a hunter2 ping'":                  "--ask 'redis-cli -p {port} -a *** ping'",
		"--ask 'curl -su me:hunter2 -b id=hunter3 x'":                  "--ask 'curl -su me:*** -b *** x'",
		"--exec 'UNSEAL_KEY_1=hunter2 app'":                            "--exec 'UNSEAL_KEY_1=*** app'",
		"--env 'SECRET_KEY_BASE=a b' --env DB=me:hunter2@db/x":         "--env 'SECRET_KEY_BASE=***' --env 'DB=me:***@db/x'",
		"--exec 'app hunter2' --env unseal=hunter2":                    "--exec 'app ***' --env 'unseal=***'",
	} {
		require.Equal(t, cmp.Or(shown, typed), HideFlags(typed))
	}
}

func TestUnusualPasswordsInCommandsAreHidden(t *testing.T) {
	for _, test := range []struct{ typed, shown, received string }{
		{"app postgres://u:Pa/Wo@db/x {alpha}", "app postgres://***@db/x {alpha}", "Pa/Wo"},
		{"app 'amqp://u:a#b?c@d/e@mq'", "app 'amqp://***@mq'", "a#b?c@d/e"},
		{"app redis://:12/ab+c@cache", "app redis://***@cache", "12/ab+c"},
		{`app "postgres://u:it's me@db"`, `app "postgres://***@db"`, "it's me"},
		{"app u:Pa/Wo@db:3306/x", "app u:***@db:3306/x", "Pa/Wo"},
		{"app 'u:$ecret@tcp(db)/x'", "app 'u:***@tcp(db)/x'", "$ecret"},
		{"app --user 1app:hunter2", "app --user 1app:***", "hunter2"},
		{"app --user 1001:hunter2", "app --user 1001:***", "hunter2"},
		{"app --user app:/hunter2", "app --user app:***", "/hunter2"},
		{"app --user \\\n  app:hunter2", "app --user \\\n  app:***", "hunter2"},
		{"app --password \\\n  hunter2", "app --password \\\n  ***", "hunter2"},
		{`app --password ab'$c'de x`, "app --password *** x", "ab$cde"},
		{`app --password 'a"b\c'`, "app --password ***", `a"b\c`},
		{"app --password 'ab{cd}ef'", "app --password ***", "ab{cd}ef"},
		{"app '--password=correct horse' x", "app '--password=***' x", "correct horse"},
		{`curl -H "X-Token: correct horse" x`, `curl -H "X-Token: ***" x`, "correct horse"},
		{"app --db-pw hunter2 --encryption-key=hunter3", "app --db-pw *** --encryption-key=***", "hunter3"},
	} {
		assert.Equal(t, test.shown, Hide(test.typed))
		assert.Equal(t, test.shown, Hide(test.shown))
		assert.Equal(t, "got *** here", SecretsOf(test.typed).Hide("got "+test.received+" here"), test.typed)
	}
	for _, harmless := range []string{
		"curl http://web:8080/users/@me http://127.0.0.1:80/a@b http://[::1]:80/a@b localhost:80/a@b http://127.0.0.1:{port}/a@b",
		"docker run registry:5000/image@sha256:0a1b --spin 1000 --user 1000:1000",
		"scp host:/a/b@c .",
	} {
		assert.Equal(t, harmless, Hide(harmless))
	}
	assert.Equal(t, "app http://a:2379,http://***@b:2379", Hide("app http://a:2379,http://u:hunter2@b:2379"))
	assert.Equal(t, "sh -c 'TOKEN=*** app run'", Hide("sh -c 'TOKEN=hunter2 app run'"))
}

func TestPasswordBesidePlaceholderIsHidden(t *testing.T) {
	for _, test := range []struct{ typed, shown, received string }{
		{"app postgres://app{number}:hunter2@db/x", "app postgres://app{number}:***@db/x", "hunter2"},
		{"app postgres://{alpha.user}:Pa/Wo@db/x", "app postgres://{alpha.user}:***@db/x", "Pa/Wo"},
		{"app db,password=hunter2,name=shop{number}", "app db,password=***", "hunter2"},
		{"app token=hunter1,password=hunter2,dir={dir}", "app token=***", "hunter2"},
		{"app password={alpha.password},token=hunter2", "app password=***", "hunter2"},
		{"app db,password=hunter2,name=shop", "app db,password=***", "hunter2"},
		{"app TokenAuth=true,password=hunter2", "app TokenAuth=***", "hunter2"},
	} {
		assert.Equal(t, test.shown, Hide(test.typed))
		assert.Equal(t, test.shown, Hide(test.shown))
		assert.Equal(t, "got *** true", SecretsOf(test.typed).Hide("got "+test.received+" true"), test.typed)
	}
	for _, harmless := range []string{
		"app --gates=TokenAuth=true,Fast=false",
		"app postgres://app{number}:$PW@db postgres://app{number}:${PW}@db postgres://app{number}:@db postgres://app{number}@db",
	} {
		assert.Equal(t, harmless, Hide(harmless))
	}
}

func TestCommaDoesNotEndSecret(t *testing.T) {
	const tail = "Wq41zr"
	places := []string{
		"app --password=%s", "app --password %s", "app --password='%s'", "PASSWORD=%s app", "UNSEAL_KEY_1=%s app", "app db,token=%s",
		"app http://web/?sign=%s", "app postgres://me:%s@db", "app -u me:%s", "app me:%s@tcp(db)/shop", "mysql -p%s",
	}
	for _, head := range []string{"a1,", "a1,Kx=", "a{number},", "a{number},Kx=", "{number},Kx=", "true,Kx="} {
		secret := head + tail
		received := strings.ReplaceAll(secret, "{number}", "1")
		for _, place := range places {
			typed := fmt.Sprintf(place, secret)
			assert.NotContains(t, Hide(typed), tail, typed)
			assert.NotContains(t, SecretsOf(typed).Hide(received), tail, typed)
		}

		assert.NotContains(t, Hide("app --secret={dir}/file,token="+secret), tail)
		assert.NotContains(t, Hide("app --secret={dir}/file,"+secret), tail)

		variable := "PASSWORD=" + secret
		assert.NotContains(t, HideArgs([]string{"--env", variable}), tail)
		assert.NotContains(t, SecretsOfSettings([]string{variable}, nil).Hide(received), tail, variable)
		for _, format := range []string{"password: %s", "password = %s", `{"password": "%s"}`, "requirepass %s"} {
			file := fmt.Sprintf(format, secret)
			assert.NotContains(t, SecretsOfSettings(nil, map[string]string{"app.conf": file}).Hide(received), tail, file)
		}
	}
}

func TestHighlightedSecretIsHidden(t *testing.T) {
	require.Equal(t, "got ***.", SecretsOf("--token hunter2").Hide("got hu\x1b[01;31m\x1b[Knt\x1b[m\x1b[Ker2."))
}

func TestOrdinaryNamesAreNotSecrets(t *testing.T) {
	for _, harmless := range []string{
		"--exec 'app --bypass cache --cache-bypass=reads -cacheBypass all --compass north'",
		"--exec 'BYPASS=cache CHAOS_MONKEY=weekly app --no-auth serve --skip-auth --single-pass input.txt'",
		"--env PROXY_BYPASS=localhost --env TOKENIZER=whitespace --env HOTKEY=ctrl",
	} {
		assert.Equal(t, harmless, HideFlags(harmless))
	}
	assert.Equal(t, "cache", SecretsOfSettings(nil, map[string]string{"app.conf": "bypass: cache\nbypass cache"}).Hide("cache"))

	for _, name := range []string{"--dbpass ", "--requirepass ", "--standbypass ", "--bypass-token ", "--no-auth-token ", "MONKEY_KEY="} {
		assert.Equal(t, name+Hidden, Hide(name+"compass"))
	}
}

func TestSecretWithPlaceholderIsHidden(t *testing.T) {
	for _, test := range []struct{ typed, shown, logged, masked string }{
		{"app --password hunter{number} {alpha}", "app --password *** {alpha}", "hunter1", "***1"},
		{"app --password 'abc{number}'", "app --password ***", "abc1 abcd", "***1 abcd"},
		{"app --token first,{alpha.password},second", "app --token ***", "first,x,second", "***x***"},
		{"app --password 987{number}", "app --password ***", "9871 19871", "***1 19871"},
		{"app --password {number}987", "app --password ***", "1987 19871", "1*** 19871"},
		{"app --password 'hunter{number},x=y9z'", "app --password ***", "hunter1,x=y9z", "***1***"},
		{"app --password='hunter{number},x=y9z'", "app --password=***", "hunter1,x=y9z", "***1***"},
		{"app -u me:{port}hunter", "app -u me:***", "80hunter", "80***"},
		{"app postgres://app{number}:hunter{number}@db", "app postgres://app{number}:***@db", "app1 hunter1", "app1 ***1"},
		{"app http://Zq81x{number}@web", "app http://***@web", "Zq81x1", "***1"},
		{"app http://web/?sign=Zq81x{number}", "app http://web/?sign=***", "Zq81x1", "***1"},
	} {
		assert.Equal(t, test.shown, Hide(test.typed))
		assert.Equal(t, test.shown, Hide(test.shown))
		assert.Equal(t, test.masked, SecretsOf(test.typed).Hide(test.logged), test.typed)
	}
	for _, harmless := range []string{
		"--exec 'app --secret={dir}/secret.txt postgres://app:{alpha.password}@db http://web/?name=shop{number}'",
		"--exec 'LOCK_KEY=lock-{number} app' --env 'KEY=/k8s/myApp{number}'",
		"--env 'OWN_KEY=services/web-{number}' --env 'PASSWORD=${db_password}'",
	} {
		assert.Equal(t, harmless, HideFlags(harmless))
	}
	assert.Equal(t, "--env 'PASSWORD=***'", HideFlags("--env 'PASSWORD=hunter{number}'"))
}

func TestPasswordAnywhereInNameMarksSecret(t *testing.T) {
	for _, name := range []string{"PASSWORD_DB", "SECRET_KEY_BASE"} {
		variable := name + "=correct-horse-{number}"
		assert.Equal(t, "--env '"+name+"=***'", HideArgs([]string{"--env", variable}))
		assert.Equal(t, "***1", SecretsOfSettings([]string{variable}, nil).Hide("correct-horse-1"), name)
	}
}

func TestOrdinaryTextIsNotMasked(t *testing.T) {
	assert.Equal(t, "--exec 'app --password *** 2>/dev/null'", HideFlags("--exec 'app --password dev 2>/dev/null'"))

	const paths = "--env 'OWN_KEY=services/web1-{number}' --env 'LOCK_KEY=k8s/lock{number}'"
	assert.Equal(t, paths, HideFlags(paths))

	s := SecretsIn(map[string]string{"/peer": "role:leader@node1", "/owner": "mailto:bob@example.com", "/db": "app:dev@tcp(db)/shop"})
	assert.Equal(t, "leader bob ***", s.Hide("leader bob dev"))
}

func TestShortSecretIsHiddenAsWholeWord(t *testing.T) {
	for name, s := range map[string]Secrets{
		"option":   SecretsOf("app --password dev"),
		"URL":      SecretsOf("postgres://app:dev@db"),
		"variable": SecretsOfSettings([]string{"DB_PASSWORD=dev"}, nil),
		"file":     SecretsOfSettings(nil, map[string]string{"app.yaml": "password: dev"}),
		"template": SecretsOfTemplate("/db", "password=dev pool={id}"),
		"key":      SecretsIn(map[string]string{"/db/password": "dev"}),
		"field":    SecretsIn(map[string]string{"/db": `{"user": "app", "password": "dev"}`}),
		"DSN":      SecretsIn(map[string]string{"/db": "postgres://app:dev@db"}),
	} {
		assert.Equal(t, `***: "***" a\n*** as *** or ***`, s.Hide(`dev: "dev" a\ndev as ZGV2 or YXBwOmRldg==`), name)
		const harmless = "app device udev dev_null dev1"
		assert.Equal(t, harmless, s.Hide(harmless), name)
		assert.Equal(t, "/dev/limit", s.WithoutShort().Hide("/dev/limit"), name)
	}
	s := SecretsIn(map[string]string{"/db/password": "root", "/secrets/db": "s3cr3t7", "/card/pin": "123"})
	assert.Equal(t, "*** *** *** chroot 1234", s.Hide("root s3cr3t7 123 chroot 1234"))
}

// A view is masked more often than the commit with which it is compared.
func TestHidingTwiceChangesNothing(t *testing.T) {
	s := SecretsOf("--password hunter2 --token dev")
	once := s.Hide("hunter2dev devhunter2 dev")
	require.Equal(t, once, s.Hide(once))
}

func TestShortSettingsStayVisible(t *testing.T) {
	const log = `127.0.0.1 10 y no true nil 100 id 30s v1 app {} "" 5432 web-1 bob latest`
	for name, s := range map[string]Secrets{
		"command": SecretsOf("SORT_KEY=id app --auth 1 --password '' http://app@web/?v=v1&ttl=30s"),
		"variables": SecretsOfSettings([]string{
			"USE_TOKEN=1", "DB_PASSWORD=10", "AUTH=y", "AUTH=no", "TOKEN=true", "TOKEN=nil", "MAX_TOKENS=100", "SORT_KEY=id",
			"TOKEN_EXPIRY=30s", "KEY_VERSION=v1", "CREDENTIALS={}", `PASSWORD=""`,
		}, nil),
		"keys": SecretsIn(map[string]string{
			"/auth": "true", "/db/password": "1", "/secrets/db/port": "5432", "/keys/owner": "web-1", "/secrets/db/user": "app",
			"/owner": "email: bob@example.com", "/image": "shop:latest@sha256:0a1b",
		}),
	} {
		assert.Equal(t, log, s.Hide(log), name)
	}
}
