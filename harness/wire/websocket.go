package wire

import (
	"encoding/binary"
	"io"
)

// webSocket is the connection to a member after an upgrade. etcd's gateway offers it on every path, with one JSON value in each message.
type webSocket struct {
	io.ReadWriteCloser
	sent, received payloads
	closed         func()
}

func (s *webSocket) Write(p []byte) (int, error) {
	s.sent.scan(p)
	return s.ReadWriteCloser.Write(p)
}

func (s *webSocket) Read(p []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(p)
	s.received.scan(p[:n])
	return n, err
}

func (s *webSocket) Close() error {
	s.closed()
	return s.ReadWriteCloser.Close()
}

// payloads finds the data in one direction of a WebSocket (RFC 6455, section 5.2). etcd accepts no extension, so none is compressed.
type payloads struct {
	data func([]byte)
	rest []byte // the beginning of a frame
}

// scan takes the next piece of the stream, and calls data with the payload of each data frame that it completes.
func (s *payloads) scan(b []byte) {
	const controlBit, maskBit, length16, length64 = 0x08, 0x80, 126, 127
	for s.rest = append(s.rest, b...); len(s.rest) >= 2; {
		length, header := uint64(s.rest[1]&^maskBit), 2
		switch length {
		case length16:
			header += 2
		case length64:
			header += 8
		}
		start := header
		if s.rest[1]&maskBit != 0 {
			start += 4
		}
		if len(s.rest) < start {
			return
		}
		switch length {
		case length16:
			length = uint64(binary.BigEndian.Uint16(s.rest[2:]))
		case length64:
			length = binary.BigEndian.Uint64(s.rest[2:])
		}
		if uint64(len(s.rest)-start) < length {
			return
		}
		mask, payload := s.rest[header:start], s.rest[start:][:length]
		for i := 0; len(mask) > 0 && i < len(payload); i++ {
			payload[i] ^= mask[i%len(mask)]
		}
		if s.rest[0]&controlBit == 0 {
			s.data(payload)
		}
		s.rest = s.rest[start+len(payload):]
	}
}
