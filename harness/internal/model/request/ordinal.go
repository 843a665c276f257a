package request

import (
	"fmt"
	"strconv"
	"strings"
)

// WithOrdinal returns the text for request n of a kind, counted from 1: "Put@2:/status". The first needs no ordinal.
func WithOrdinal(kind string, n int) string {
	if n <= 1 {
		return kind
	}

	method, _, _ := strings.Cut(kind, ":")
	return fmt.Sprintf("%s@%d%s", method, n, kind[len(method):])
}

// CutOrdinal is the inverse of [WithOrdinal].
func CutOrdinal(text string) (kind string, n int, err error) {
	head, _, _ := strings.Cut(text, ":")
	method, number, found := strings.Cut(head, "@")
	if !found {
		return text, 1, nil
	}

	n, err = strconv.Atoi(number)
	if err != nil || n < 1 {
		return "", 0, fmt.Errorf("%q: want a number from 1 after the @, such as %s@2 for the second request", head, method)
	}
	return method + text[len(head):], n, nil
}
