package terminal

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file lays out the help of a command for the width of the terminal. The caller supplies the groups of commands and flags.

// Help is defaultWidth columns wide in a pipe or a file. On a terminal it follows the terminal's width, within minWidth and maxWidth.
const (
	defaultWidth = 80
	minWidth     = 40
	maxWidth     = 120
)

// helpWidth returns the number of columns for help that is printed to out.
func helpWidth(out io.Writer) int {
	width, err := strconv.Atoi(os.Getenv("COLUMNS"))
	if err != nil || width <= 0 {
		width = Width(out)
	}
	if width <= 0 {
		return defaultWidth
	}
	return min(max(width, minWidth), maxWidth)
}

// PrintHelp prints the help of a command. The first paragraph of its Long text comes first, and the others follow the flags.
func PrintHelp(cmd *cobra.Command, commandGroups, flagGroups []FlagGroup) {
	h := helpText{width: helpWidth(cmd.OutOrStdout())}
	summary, details, _ := strings.Cut(cmd.Long, "\n\n")
	if summary == "" {
		summary = cmd.Short + "."
	}
	h.paragraphs(summary)
	if cmd.HasParent() {
		h.section("Usage", "", h.commandLines(cmd.UseLine()))
	}
	h.section("Examples", "", h.commandLines(cmd.Example))
	if cmd.HasParent() {
		h.section("Commands", "", h.table(commandRows(cmd.Commands()), 0))
		h.flags(cmd, flagGroups)
	} else {
		h.commands(cmd, commandGroups)
	}
	h.paragraphs(details)
	fmt.Fprintln(cmd.OutOrStdout(), strings.Join(h.blocks, "\n\n"))
}

// Wrap breaks a paragraph into lines of the default width.
func Wrap(text string) string {
	return strings.Join(fill(strings.Fields(text), "", "", defaultWidth), "\n")
}

// helpText collects the blocks of a command's help, which are printed with empty lines between them.
type helpText struct {
	width  int
	blocks []string
}

// Row is a row of a table in the help.
type Row struct{ Name, Text string }

// paragraphs adds text whose paragraphs are separated by empty lines. A paragraph may end in a table, with a tab in each row.
func (h *helpText) paragraphs(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		var words []string
		var rows []Row
		for line := range strings.Lines(paragraph) {
			if name, text, ok := strings.Cut(line, "\t"); ok {
				rows = append(rows, Row{name, text})
			} else {
				words = append(words, splitWords(line)...)
			}
		}
		if lines := slices.Concat(fill(words, "", "", h.width), h.table(rows, 0)); len(lines) > 0 {
			h.blocks = append(h.blocks, strings.Join(lines, "\n"))
		}
	}
}

// section adds lines below a title and a note, unless there are no lines.
func (h *helpText) section(title, note string, lines []string) {
	if len(lines) > 0 {
		lines = slices.Concat([]string{title + ":"}, fill(splitWords(note), "  ", "  ", h.width), lines)
		h.blocks = append(h.blocks, strings.Join(lines, "\n"))
	}
}

// commands adds the commands of the root. Only those of the first group get a line each.
func (h *helpText) commands(root *cobra.Command, groups []FlagGroup) {
	first := groups[0]
	h.section(first.Title, "", h.table(commandRows(first.Commands(root)), 0))
	var more []Row
	for _, g := range groups[1:] {
		if g.Title != HiddenTitle {
			more = append(more, Row{strings.Join(strings.Fields(g.Names), ", "), g.Title})
		}
	}
	h.section("More commands", "", h.table(more, 0))
}

func commandRows(commands []*cobra.Command) (rows []Row) {
	for _, c := range commands {
		rows = append(rows, Row{c.Name(), c.Short})
	}
	return rows
}

// flags adds the groups of a command's flags, with all descriptions in one column.
func (h *helpText) flags(cmd *cobra.Command, groups []FlagGroup) {
	groups = slices.DeleteFunc(slices.Clone(groups), func(g FlagGroup) bool { return g.Title == HiddenTitle })

	rows := make([][]Row, len(groups))
	for i, g := range groups {
		for _, f := range g.Flags(cmd) {
			rows[i] = append(rows[i], flagRow(f))
		}
	}

	nameWidth := longestName(slices.Concat(rows...))
	for i, g := range groups {
		h.section(g.Title, g.Note, h.table(rows[i], nameWidth))
	}
}

// flagRow returns the row of the help for a flag. It appends the flag's default value, unless that is zero or the description already
// states a default.
func flagRow(f *pflag.Flag) Row {
	placeholder, text := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.NoOptDefVal == "" {
		name += " " + placeholder
	}
	if !strings.Contains(text, "(default") && !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		text += " (default: " + strings.Trim(f.DefValue, "[]") + ")"
	}
	return Row{name, text}
}

func longestName(rows []Row) (width int) {
	for _, row := range rows {
		width = max(width, len(row.Name))
	}
	return width
}

// table lays out rows in two columns, the first at least nameWidth wide. If that leaves too little room, each text goes below its name.
func (h *helpText) table(rows []Row, nameWidth int) (lines []string) {
	const minTextWidth = 36
	nameWidth = max(nameWidth, longestName(rows))
	for _, row := range rows {
		first := fmt.Sprintf("  %-*s  ", nameWidth, row.Name)
		if h.width-len(first) < minTextWidth {
			lines, first = append(lines, "  "+row.Name), "      "
		}
		lines = append(lines, fill(splitWords(row.Text), first, strings.Repeat(" ", len(first)), h.width)...)
	}
	return lines
}

// commandLines lays out shell commands, one per line of text. A long one is continued with a backslash, so that it can still be pasted.
func (h *helpText) commandLines(text string) (lines []string) {
	const continued = ` \`
	for line := range strings.Lines(text) {
		if line = "  " + strings.TrimSpace(line); len(line) <= h.width {
			lines = append(lines, line)
			continue
		}
		line, comment, hasComment := strings.Cut(line, " # ")
		if hasComment {
			lines = append(lines, fill(splitWords(comment), "  # ", "  # ", h.width)...)
		}
		// Group each flag with its value, so that no line break separates them.
		var parts []string
		for _, word := range splitWords(line) {
			if last := len(parts) - 1; last >= 0 && strings.HasPrefix(parts[last], "-") && !strings.HasPrefix(word, "-") {
				parts[last] += " " + word
			} else {
				parts = append(parts, word)
			}
		}
		lines = append(lines, strings.Join(fill(parts, "  ", "    ", h.width-len(continued)), continued+"\n"))
	}
	return lines
}

// splitWords splits text at the spaces where a line may end: not within single quotes that begin a word, or right after "(default:".
func splitWords(text string) (words []string) {
	continued := false
	for word := range strings.FieldsSeq(text) {
		if continued {
			words[len(words)-1] += " " + word
		} else {
			words = append(words, word)
		}
		last := words[len(words)-1]
		continued = last == "(default:" || strings.HasPrefix(last, "'") && strings.Count(last, "'") == 1
	}
	return words
}

// fill joins words into lines of at most width columns; a longer word gets a line of its own. The first line begins with first, and the
// others with rest.
func fill(words []string, first, rest string, width int) (lines []string) {
	for i, word := range words {
		switch last := len(lines) - 1; {
		case i == 0:
			lines = append(lines, first+word)
		case len(lines[last])+1+len(word) <= width:
			lines[last] += " " + word
		default:
			lines = append(lines, rest+word)
		}
	}
	return lines
}
