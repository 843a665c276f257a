//go:build unix

package cli

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// secretSpellings maps each input in which docs/reference/programs.md promises to mask secrets to the ways in which a secret can appear
// there. SECRET marks the place of the secret, and SHORT the place of a secret of three bytes.
var secretSpellings = map[string][]string{
	"exec": {
		"http://SECRET@web/", "postgres://app:SECRET@db/shop", "postgres://app{number}:SECRET@db/shop", "'http://web/?sign=SECRET'",
		"--password SECRET", "--api-token=SECRET", "--db-secret 'SECRET'", "DB_PASSWORD=SECRET", "'app:SECRET@tcp(db)/shop'",
		"-u app:SECRET", "--db-user app{number}:SECRET", "db:6379,password=SECRET,name=shop", "db:6379,password=SECRET,name=shop{number}",
		"mysql -pSECRET", "redis-cli -a SECRET", "-H 'Authorization: Bearer SECRET'",
		"--password SECRET{number}", "--token '{port}SECRET'", "postgres://app:SECRET{number}@db/shop", "--password SHORT",
		"--password SHORT{number}", "postgres://app:SHORT@db/shop",
	},
	"setup": {"--password SECRET", "postgres://app{number}:SECRET@db/shop"},
	"ask":   {"--token SECRET", "'http://web:{port}/?sign=SECRET'"},
	"env": {
		"PGPASSWORD=SECRET", "PGPASSWORD_SUPERUSER=SECRET", "SIGNING_KEY_1=SECRET", "TOKENS=first,SECRET",
		"DB=postgres://app{number}:SECRET@db/shop", "DSN=host=db password=SECRET", "DB_PASSWORD=SHORT", "API_TOKEN=SECRET{number}",
	},
	"files": {
		"password: SECRET", `{"apiKey": "SECRET"}`, "tokens:\n- SECRET", "secret: |\n  first line\n  SECRET", "<password>SECRET</password>",
		"-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----", "password: SHORT", "password: SECRET{number}",
	},
	"write": {
		`{"password": "SECRET", "pool": {id}}`, "postgres://app:SECRET@db/shop{id}", "host=db password=SECRET pool={id}",
		"password=SECRET,pool={id}", "token=SECRET{id}", "password=SHORT pool={id}",
	},
	"keys":                valueSpellings,
	"setup's keys":        valueSpellings,
	"keys named password": {"SHORT"},
}

// valueSpellings lists the ways to write a secret in the value of a key in etcd.
var valueSpellings = []string{
	"SECRET", "first line\nSECRET", `{"db": {"login": "SECRET"}}`, "postgres://app:SECRET@db/shop", "host=db password=SECRET user=app",
	"Server=db;Pwd=SECRET;Database=shop", "jdbc:postgresql://db/shop?user=app&password=SECRET", `{"password": "SHORT"}`,
	"postgres://app:SHORT@db/shop",
}

// madeUpSecret matches each secret that plantSecrets makes.
var madeUpSecret = regexp.MustCompile(`Zq\d+madeUp|\bq7[A-Z]\b`)

// plantSecrets returns secretSpellings with a different secret in each text. origins maps each secret to its input and spelling.
func plantSecrets() (inputs map[string][]string, origins map[string]string) {
	inputs, origins = map[string][]string{}, map[string]string{}
	letter := 'A'
	for input, spellings := range secretSpellings {
		for _, spelling := range spellings {
			mark, planted := "SECRET", fmt.Sprintf("Zq%03dmadeUp", len(origins))
			if strings.Contains(spelling, "SHORT") {
				mark, planted = "SHORT", "q7"+string(letter)
				letter++
			}
			origins[planted] = input + ": " + spelling
			inputs[input] = append(inputs[input], strings.Replace(spelling, mark, planted, 1))
		}
	}
	return inputs, origins
}

// numbered maps the names prefix0, prefix1 and so on to the values.
func numbered(prefix string, values []string) map[string]string {
	named := map[string]string{}
	for i, value := range values {
		named[fmt.Sprint(prefix, i)] = value
	}
	return named
}

// The program logs every secret. Its view shows the values of --write and --setup but never changes, so the run fails and the evidence
// could quote those values. No output may contain a secret.
func TestFailedRunMasksSecretsOfEveryInput(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "curl")
	t.Parallel()
	const (
		ordinaryWords = "--auth=true --gates=TokenAuth=true,Fast=false --token-file /srv/token keyCount=1000"
		ordinaryLog   = "ordinary: true false no 1 100 id /srv/token 1000 /shop/root /srv/shop"
	)
	ordinaryVariables := []string{"keyCount=1000", "etcdKeyRoot=/shop/root", "USE_TOKEN=true", "USE_AUTH=no"}
	ordinarySettings := []string{"REQUIRE_PASSWORD=1", "MAX_TOKENS=100", "SORT_KEY=id"} // masked in the command, but not in the log
	inputs, origins := plantSecrets()
	in, out := t.TempDir(), t.TempDir()
	save := func(name, content string) string {
		path := filepath.Join(in, name)
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	asJSON := func(value any) string {
		text, err := json.Marshal(value)
		require.NoError(t, err)
		return string(text)
	}
	command := func(input, script string) string {
		return "sh " + shell.Quote(save(input+".sh", script)) + " {alpha} " + strings.Join(inputs[input], " ")
	}

	args := append(outputFlagsIn(out), "try", "cluster alpha 1; until 3s", "--transcript", "--verbose", "--logs", out)
	for _, variable := range slices.Concat(inputs["env"], ordinaryVariables, ordinarySettings) {
		args = append(args, "--env", variable)
	}

	shown := numbered("/shop/setup", inputs["setup's keys"])
	setup := ""
	for key, value := range shown {
		put := asJSON(map[string][]byte{"key": []byte(key), "value": []byte(value)})
		setup += `curl -sSf "$1/v3/kv/put" -d ` + shell.Quote(put) + "\n"
	}

	// The program's view shows only the first value written to each key. For key number i, the {id} in that value is 730,000,001 plus i
	// million.
	for i, template := range inputs["write"] {
		key := fmt.Sprint("/shop/write", i)
		args = append(args, "--write", key+"="+template)
		shown[key] = strings.Replace(template, "{id}", fmt.Sprint(730_000_001+i*1_000_000), 1)
	}

	log := ordinaryLog + "\n"
	for planted := range origins {
		log += "got " + planted + " as " + base64.StdEncoding.EncodeToString([]byte(planted)) + "\n"
	}
	printLog := "cat " + shell.Quote(save("log", log)) + "\n"
	view := asJSON(map[string]any{"clusters": []any{map[string]any{"cluster": "alpha", "keys": shown}}})
	printView := "printf '%s\\n' " + shell.Quote(view) + "\n"
	keys := numbered("/shop/loaded", append(inputs["keys"], "HOME=/root PWD=/srv/shop"))
	for key, value := range numbered("/shop/db", inputs["keys named password"]) {
		keys[key+"/password"] = value
	}
	config := map[string]any{"exec": "false {alpha}", "files": numbered("file", inputs["files"])}
	args = append(args,
		"--file", save("stormwatch.yaml", asJSON(config)),
		"--keys", save("keys.json", asJSON(keys)),
		"--setup", command("setup", setup+printLog),
		"--ask", command("ask", "while :; do\n"+printView+"sleep 0.1; done"),
		"--exec", command("exec", printLog+"exec sleep 600")+" "+ordinaryWords)

	r := call(t.Context(), args...)
	endIfStalled(t, r)
	require.Equal(t, exitFailed, r.code, r.stdout+r.stderr)

	outputs := assertNoPlantedSecret(t, r, out, origins)
	assert.Equal(t, len(origins), strings.Count(outputs["program-1.log"], "got *** as ***\n"))
	assert.Contains(t, outputs["program-1.log"], ordinaryLog)

	again := regexp.MustCompile(`again: .*`).FindString(r.stdout)
	for _, ordinary := range append(ordinaryVariables, ordinaryWords) {
		assert.Contains(t, again, ordinary)
	}
}

// The probe succeeds once, and then fails. It prints the first value of --write and the password of --password-file each time.
func TestAttendMasksSecretsOfEveryInput(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	lab := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1")
	endpoint := regexp.MustCompile(`(?m)^alpha (http://\S+)$`).FindStringSubmatch(lab.stdout.String())[1]

	inputs, origins := plantSecrets()
	const password = "Zq999madeUp"
	origins[password] = "password-file"
	in, out := t.TempDir(), t.TempDir()
	passwordFile := filepath.Join(in, "login")
	require.NoError(t, os.WriteFile(passwordFile, []byte(password), 0o600))
	template := strings.Join(inputs["write"], "\n")
	first := strings.ReplaceAll(template, "{id}", "730000001")
	marker := filepath.Join(in, "probed")
	probe := fmt.Sprintf("cat %s; echo ' '%s; mkdir %s", shell.Quote(passwordFile), shell.Quote(first), shell.Quote(marker))

	r := call(ctx, append(outputFlagsIn(out), "attend", "--endpoints", endpoint, "--user", "app", "--password-file", passwordFile,
		"--write", "/shop/dsn="+template, "--probe", probe, "--values", "--for", "3s")...)
	outputs := assertNoPlantedSecret(t, r, out, origins)
	assert.Contains(t, outputs["record"], "password=*** pool=730000001", "the output of the probe")
	assert.Contains(t, outputs["record"], "password=*** pool=730000002", "a value that was written")

	// The password is in a command, in a watched key and in the view, but nothing marks it as a secret.
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(t, err)
	defer client.Close()
	_, err = client.Put(ctx, "/login/copy", password)
	require.NoError(t, err)
	view := `{"clusters": [{"cluster": "etcd", "keys": {"/login/copy": "` + password + `"}}]}`
	out = t.TempDir()
	r = call(ctx, append(outputFlagsIn(out), "attend", "--endpoints", endpoint, "--user", "app", "--password-file", passwordFile,
		"--watches", "/login/", "--ask", "echo "+shell.Quote(view), "--values", "--for", "2s")...)
	assertNoPlantedSecret(t, r, out, origins)
	out = t.TempDir()
	r = call(ctx, append(outputFlagsIn(out), "attend", "--endpoints", endpoint, "--user", "app", "--password-file", passwordFile,
		"--probe", "true app "+password, "--for", "2s")...)
	assertNoPlantedSecret(t, r, out, origins)
	end()
	<-lab.done
}

// assertNoPlantedSecret checks the output of a command, and the files that it wrote to the folder out. It returns them by name.
func assertNoPlantedSecret(t *testing.T, r callResult, out string, origins map[string]string) map[string]string {
	t.Helper()
	outputs := map[string]string{"stdout": r.stdout, "stderr": r.stderr}
	require.NoError(t, filepath.WalkDir(out, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		outputs[entry.Name()] = string(text)
		return err
	}))
	for name, text := range outputs {
		leaked := map[string]bool{}
		for _, planted := range madeUpSecret.FindAllString(text, -1) {
			leaked[origins[planted]] = true
		}
		assert.Empty(t, leaked, name)
	}
	for _, name := range []string{"json", "record", "report", "junit"} {
		assert.NotEmpty(t, outputs[name], name)
	}
	return outputs
}
