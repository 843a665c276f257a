package wire

import (
	"encoding/binary"
	"io"
)

// webSocket is the connection to a member after an upgrade. etcd's gateway offers it on every path, with one JSON value in each message.
type webSocket struct {
	io.ReadWriteCloser
	sent, received payloadScanner
	onClose        func()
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
	s.onClose()
	return s.ReadWriteCloser.Close()
}

// payloadScanner finds the data in one direction of a WebSocket (RFC 6455, section 5.2). etcd accepts no extension, so none is compressed.
type payloadScanner struct {
	onData func([]byte)
	buf    []byte // the beginning of a frame
}

// scan takes the next piece of the stream, and calls onData with the payload of each data frame that it completes.
func (s *payloadScanner) scan(b []byte) {
	const controlBit, maskBit, length16, length64 = 0x08, 0x80, 126, 127
	for s.buf = append(s.buf, b...); len(s.buf) >= 2; {
		length, header := uint64(s.buf[1]&^maskBit), 2
		switch length {
		case length16:
			header += 2
		case length64:
			header += 8
		}
		start := header
		if s.buf[1]&maskBit != 0 {
			start += 4
		}
		if len(s.buf) < start {
			return
		}
		switch length {
		case length16:
			length = uint64(binary.BigEndian.Uint16(s.buf[2:]))
		case length64:
			length = binary.BigEndian.Uint64(s.buf[2:])
		}
		if uint64(len(s.buf)-start) < length {
			return
		}
		mask, payload := s.buf[header:start], s.buf[start:][:length]
		for i := 0; len(mask) > 0 && i < len(payload); i++ {
			payload[i] ^= mask[i%len(mask)]
		}
		if s.buf[0]&controlBit == 0 {
			s.onData(payload)
		}
		s.buf = s.buf[start+len(payload):]
	}
}
