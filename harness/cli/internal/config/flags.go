package config

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// AddFlags defines the flags that describe a program. Parsing them sets the fields of p.
func (p *Program) AddFlags(flags *pflag.FlagSet) {
	for _, o := range p.options() {
		if o.usage == "" {
			continue
		}
		switch v := o.value.(type) {
		case *string:
			flags.StringVar(v, o.name, *v, o.usage)
		case *bool:
			flags.BoolVar(v, o.name, *v, o.usage)
		case *time.Duration:
			flags.DurationVar(v, o.name, *v, o.usage)
		case *[]string:
			flags.StringArrayVar(v, o.name, *v, o.usage)
		case *commaList:
			flags.StringSliceVar((*[]string)(v), o.name, *v, o.usage)
		case *map[string]string:
			flags.Var((*keyValues)(v), o.name, o.usage)
		}
	}
}

// Args returns the command-line flags that describe p, including secrets. The list always begins with --exec, and omits other settings that
// are zero. It cannot express Files, Dir and File, which have no flags.
func (p Program) Args() []string {
	var args []string
	if p.Command == "" {
		args = []string{"--exec", ""}
	}
	for _, o := range p.options() {
		args = append(args, o.args()...)
	}
	return args
}

// Settings returns the names of the settings that are not zero.
func (p Program) Settings() (names []string) {
	for _, o := range p.options() {
		if len(o.args()) > 0 || len(o.values()) > 0 {
			names = append(names, o.name)
		}
	}

	return names
}

// args returns the flags that give the option its value.
func (o option) args() (args []string) {
	if on, ok := o.value.(*bool); ok && *on {
		return []string{"--" + o.name}
	}
	if o.usage == "" {
		return nil
	}
	for _, value := range o.values() {
		args = append(args, "--"+o.name, value)
	}
	return args
}

// zeroArg returns the flag that clears the option.
func (o option) zeroArg() string {
	switch o.value.(type) {
	case *bool:
		return "--" + o.name + "=false"
	case *time.Duration:
		return "--" + o.name + "=0"
	}
	return "--" + o.name + "="
}

// values returns the option's value as text, with one item for each occurrence of its flag. It returns nothing for a zero value or a
// boolean.
func (o option) values() (values []string) {
	switch v := o.value.(type) {
	case *string:
		values = []string{*v}
	case *time.Duration:
		if *v != 0 {
			values = []string{v.String()}
		}
	case *[]string:
		values = slices.Clone(*v)
	case *commaList:
		values = []string{strings.Join(*v, ",")}
	case *map[string]string:
		values = keyValues(*v).list()
	}
	return slices.DeleteFunc(values, func(value string) bool { return value == "" })
}

// ParseArgs returns the program that flags describe. It is the inverse of [Program.Args].
func ParseArgs(args []string) (Program, error) {
	var p Program
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	p.AddFlags(flags)
	err := flags.Parse(args)
	return p, err
}

// keyValues is the value of a repeated flag of the form NAME=VALUE.
type keyValues map[string]string

func (v *keyValues) Set(text string) error {
	name, value, ok := strings.Cut(text, "=")
	if !ok || name == "" {
		return errors.New("want NAME=VALUE")
	}
	if *v == nil {
		*v = keyValues{}
	}
	(*v)[name] = value
	return nil
}

func (v *keyValues) String() string { return strings.Join(v.list(), ",") }

func (*keyValues) Type() string { return "stringArray" }

// list returns NAME=VALUE for each pair, sorted by name.
func (v keyValues) list() (list []string) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		list = append(list, name+"="+v[name])
	}
	return list
}
