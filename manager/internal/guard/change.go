package guard

// Change is the difference between two successive snapshots of a watch.
type Change struct {
	// Status is the snapshot after the change, without its Values.
	Status Snapshot
	// Keys has the new value of each key that was written, and nil for each key that was deleted. It may include unchanged keys. The first
	// change, and the first one after Status.History has increased, has every key.
	Keys map[string]*Value
}

// announce passes the waiting changes to the callback, one at a time and in order. If the other reader is already doing so, it handles the
// new changes too. The caller holds the lock, which is released during each call.
func (w *Watch) announce() {
	for !w.calling && len(w.waiting) > 0 {
		next := w.waiting[0]
		w.waiting[0] = Change{}
		w.waiting = w.waiting[1:]

		w.calling = true
		w.mu.Unlock()
		w.onChange(next)
		w.mu.Lock()
		w.calling = false
	}
}

// keySet is a set of keys. The zero value is empty.
type keySet map[string]struct{}

func (s *keySet) add(key string) {
	if *s == nil {
		*s = make(keySet)
	}
	(*s)[key] = struct{}{}
}

func (s *keySet) remove(key string) {
	delete(*s, key)
	if len(*s) == 0 {
		// Drop the empty map. A Go map never shrinks, so a loop over it would take as long as when it was full.
		*s = nil
	}
}

// touch records that a reader's value of a key has changed.
func (s *state) touch(p *position, key string) {
	if p == s.ahead {
		s.unpublished.add(key)
	}

	if p.values[key] == s.other(p).values[key] {
		s.unequal.remove(key)
	} else {
		s.unequal.add(key)
	}
}

// touchReplaced calls touch for each key that differs between the reader's new snapshot and its old keys, which are in before.
func (s *state) touchReplaced(p *position, before map[string]Value) {
	for key, value := range p.values {
		if before[key] != value {
			s.touch(p, key)
		}
	}
	for key := range before {
		if _, kept := p.values[key]; !kept {
			s.touch(p, key)
		}
	}
}

// show makes p the reader whose keys the watch publishes.
func (s *state) show(p *position) {
	s.ahead = p
	for key := range s.unequal {
		s.unpublished.add(key)
	}
}

// takeChanges returns what has changed in the shown keys since the last call, as in [Change.Keys].
func (s *state) takeChanges(newHistory bool) map[string]*Value {
	if newHistory {
		for key := range s.ahead.values {
			s.unpublished.add(key)
		}
	}
	if len(s.unpublished) == 0 {
		return nil
	}

	keys := make(map[string]*Value, len(s.unpublished))
	for key := range s.unpublished {
		keys[key] = nil
		if value, ok := s.ahead.values[key]; ok {
			keys[key] = &value
		}
	}
	s.unpublished = nil
	return keys
}
