package record

import "slices"

// Hide returns a key, or a text that names keys, without a program's secrets.
func (r *Record) Hide(text string) string {
	for _, log := range r.Deliveries {
		text = log.Hide(text)
	}
	return text
}

// HideSecrets masks a program's secrets in the keys that transcripts and reports show. Call it only when the record has been judged for the
// last time, because the checks compare these keys with others that keep their real names.
func (r *Record) HideSecrets() {
	hideAll := func(keys []string) {
		for i, key := range keys {
			keys[i] = r.Hide(key)
		}
	}
	for _, m := range append([]*Record{r}, r.Others...) {
		m.LockPrefixes = slices.Clone(m.LockPrefixes) // the workload may share it with later runs
		hideAll(m.LockPrefixes)
		for _, k := range m.Keys {
			hideAll(k.Missing)
			hideAll(k.LackingAddr)
			hideAll(k.Foreign)
		}
		for i, w := range m.Watches {
			m.Watches[i].Key = r.Hide(w.Key)
		}
		for i, h := range m.Holdings {
			m.Holdings[i].Key = r.Hide(h.Key)
		}
		for i, o := range m.Owned {
			m.Owned[i].Key, m.Owned[i].Lock.Name = r.Hide(o.Key), r.Hide(o.Lock.Name)
		}
	}
}
