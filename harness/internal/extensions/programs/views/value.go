package views

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"strings"
)

// Normalize returns the form in which the value of a key is compared. A program that reads JSON may re-encode it with different spacing,
// escapes and field order, and 1.0 for 1. Other text is compared byte by byte, and so is a number outside of objects and lists, since it
// may be a version.
func Normalize(text string) string {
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
	encoder := json.NewEncoder(&written) // which sorts the fields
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
