package config

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// entry is a key of a mapping with its value.
type entry struct {
	key, value *yaml.Node
	inBraces   bool
}

// maxMergeDepth limits the depth of nested YAML merge keys (<<), so that a cycle ends with an error.
const maxMergeDepth = 32

// entries returns the entries of a mapping, followed by those that the merge key << adds. If a key occurs more than once, the mapping's own
// entry wins, and otherwise the entry from the first merged mapping.
func (d *decoder) entries(n *yaml.Node, depth int) (list []entry, err error) {
	var sources []*yaml.Node
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		if d.size++; d.size > maxSize {
			return nil, tooLargeError(n.Line, "<<")
		}
		switch value := resolveAlias(pair[1]); {
		case pair[0].Tag != "!!merge":
			list, seen[resolveAlias(pair[0]).Value] = append(list, entry{pair[0], pair[1], n.Style&yaml.FlowStyle != 0}), true
		case value.Kind == yaml.SequenceNode:
			sources = append(sources, value.Content...)
		default:
			sources = append(sources, pair[1])
		}
	}
	for _, source := range sources {
		switch d.size++; {
		case resolveAlias(source).Kind != yaml.MappingNode:
			return nil, lineError(source.Line, "<<: want the alias of a mapping, such as *defaults, or a list of them")
		case depth == maxMergeDepth:
			return nil, lineError(source.Line, "<<: the mapping is merged into itself, or through more than %d others", maxMergeDepth)
		}
		merged, err := d.entries(resolveAlias(source), depth+1)
		if err != nil {
			return nil, err
		}
		merged = slices.DeleteFunc(merged, func(e entry) bool { return seen[resolveAlias(e.key).Value] })
		for _, e := range merged {
			seen[resolveAlias(e.key).Value] = true
		}
		list = append(list, merged...)
		d.size += len(merged)
	}
	return list, nil
}
