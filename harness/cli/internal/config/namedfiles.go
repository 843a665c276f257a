package config

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	// shellWord matches a word with its quotes, or one side of NAME=VALUE.
	shellWord = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\\.|[^\s'"=;&|<>()])+`)
	// bareWord matches a word regardless of quotes, so it also finds the words inside sh -c '…'. Commas and colons separate words too.
	bareWord = regexp.MustCompile(`[^\s'"=;&|<>(),:@]+`)

	quoteRemover = strings.NewReplacer(`'`, "", `"`, "", `\`, "")
)

// NamedFiles returns the existing files that the program's commands, variables and files name, such as its script and its configuration.
// It does not expand variables or follow cd.
func (p Program) NamedFiles() (files []string) {
	texts := slices.Collect(maps.Values(p.Env))
	texts = slices.AppendSeq(texts, maps.Values(p.Files))
	for _, command := range p.Commands() {
		texts = append(texts, command[1])
	}

	for _, text := range texts {
		words := slices.Concat([]string{text}, shellWord.FindAllString(text, -1), bareWord.FindAllString(text, -1))
		for _, word := range words {
			path := p.Path(quoteRemover.Replace(word))
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				files = append(files, path)
			}
		}
	}

	return files
}
