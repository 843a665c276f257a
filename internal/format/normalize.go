package format

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"strings"
)

// NormalizeValue returns the canonical form of a key's value, for comparison. A program that parses JSON may re-encode it with different
// spacing, escapes or field order, or write 1.0 for 1, so those differences are removed. Text that is not JSON stays as it is. So does a
// bare number, since it may be a version such as 1.10.
func NormalizeValue(text string) string {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var data any
	if decoder.Decode(&data) != nil {
		return text
	}
	if _, err := decoder.Token(); err != io.EOF {
		return text
	}
	if _, alone := data.(json.Number); !alone {
		data = normalizeNumbers(data)
	}
	var written bytes.Buffer
	encoder := json.NewEncoder(&written) // the encoder sorts the fields of objects
	encoder.SetEscapeHTML(false)
	if encoder.Encode(data) != nil {
		return text
	}
	return strings.TrimSuffix(written.String(), "\n")
}

// normalizeNumbers rewrites each number with a fraction or exponent in its shortest decimal form. Integers stay as they are, however long.
func normalizeNumbers(data any) any {
	switch data := data.(type) {
	case map[string]any:
		for name, value := range data {
			data[name] = normalizeNumbers(value)
		}
	case []any:
		for i, value := range data {
			data[i] = normalizeNumbers(value)
		}
	case json.Number:
		if number, err := data.Float64(); err == nil && strings.ContainsAny(data.String(), ".eE") {
			return json.Number(strconv.FormatFloat(number, 'f', -1, 64))
		}
	}
	return data
}
