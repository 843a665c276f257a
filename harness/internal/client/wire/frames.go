package wire

import "encoding/binary"

// preface is what an HTTP/2 client sends before its first frame (RFC 9113, section 3.4).
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// The kinds of frames that matter here, a flag, and an error code (RFC 9113, sections 6 and 7).
const (
	dataFrame     = 0x0
	headersFrame  = 0x1
	resetFrame    = 0x3
	settingsFrame = 0x4
	pingFrame     = 0x6
	goAwayFrame   = 0x7

	endStream       = 0x1
	enhanceYourCalm = 0xb
)

// frame is the header of a frame. code is the error code of a GOAWAY frame.
type frame struct {
	kind, flags byte
	stream      uint32
	code        uint32
}

// frameScanner finds the frames in one direction of a connection. If the first frame is not the SETTINGS frame with which each side must
// begin, the connection is encrypted or not HTTP/2, and the scanner finds nothing in it.
type frameScanner struct {
	onFrame func(frame)

	skip     int // how many bytes come before the next header
	started  bool
	disabled bool
	buf      []byte // the part of a header, or of a GOAWAY frame, that has arrived
}

const (
	headerLength = 9
	goAwayLength = headerLength + 8 // up to the error code
)

// scan consumes the next bytes of the connection, and calls onFrame for each frame header that they complete.
func (s *frameScanner) scan(b []byte) {
	for len(b) > 0 && !s.disabled {
		if s.skip > 0 {
			n := min(s.skip, len(b))
			s.skip -= n
			b = b[n:]
			continue
		}
		want := headerLength
		if len(s.buf) >= headerLength {
			want = goAwayLength
		}
		n := min(want-len(s.buf), len(b))
		s.buf = append(s.buf, b[:n]...)
		b = b[n:]
		if len(s.buf) == want {
			s.parseHeader()
		}
	}
}

// parseHeader parses the frame header in s.buf and calls onFrame. For a GOAWAY frame, it first waits for the error code to arrive.
func (s *frameScanner) parseHeader() {
	f := frame{kind: s.buf[3], flags: s.buf[4], stream: binary.BigEndian.Uint32(s.buf[5:]) &^ (1 << 31)}
	length := int(s.buf[0])<<16 | int(s.buf[1])<<8 | int(s.buf[2])
	if !s.started {
		s.started = true
		if s.disabled = f.kind != settingsFrame || f.stream != 0; s.disabled {
			return
		}
	}
	if f.kind == goAwayFrame && length >= goAwayLength-headerLength {
		if len(s.buf) < goAwayLength {
			return // the error code is still to come
		}
		f.code = binary.BigEndian.Uint32(s.buf[headerLength+4:])
		length -= goAwayLength - headerLength
	}
	s.skip, s.buf = length, s.buf[:0]
	s.onFrame(f)
}
