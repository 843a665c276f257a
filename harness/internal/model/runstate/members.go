package runstate

import (
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Members returns a logger for a cluster that also writes to the folder. An engine creates a child logger named after each member, and that
// name selects the member's log file.
func (f *LogFolder) Members(log *zap.Logger, cluster string) *zap.Logger {
	log = log.Named(cluster)
	if f == nil {
		return log
	}
	config := zap.NewProductionEncoderConfig()
	// the same formats as in etcd's own log
	config.EncodeTime, config.EncodeDuration = zapcore.ISO8601TimeEncoder, zapcore.StringDurationEncoder
	files := memberCore{zapcore.InfoLevel, zapcore.NewJSONEncoder(config), f, cluster, log.Name()}
	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return zapcore.NewTee(core, files) }))
}

const originalKey = "original line"

// OriginalLog returns a field with the line that a member's process printed. The folder keeps that line, and other loggers ignore the
// field.
func OriginalLog(line []byte) zap.Field {
	return zap.Field{Key: originalKey, Type: zapcore.SkipType, String: string(line)}
}

// memberCore writes each entry to the log of its member.
type memberCore struct {
	zapcore.LevelEnabler
	encoder zapcore.Encoder
	folder  *LogFolder
	cluster string
	prefix  string // the name of the cluster's logger
}

func (c memberCore) With(fields []zapcore.Field) zapcore.Core {
	c.encoder = c.encoder.Clone()
	for _, f := range fields {
		f.AddTo(c.encoder)
	}
	return c
}

func (c memberCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(e.Level) {
		return checked
	}
	return checked.AddCore(e, c)
}

func (c memberCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	name := c.cluster
	if rest, ok := strings.CutPrefix(e.LoggerName, c.prefix+"."); ok {
		var member string
		member, e.LoggerName, _ = strings.Cut(rest, ".")
		name += "-" + member
	}
	if i := slices.IndexFunc(fields, func(f zapcore.Field) bool { return f.Key == originalKey }); i >= 0 {
		c.folder.write(name, fields[i].String)
		return nil
	}
	line, err := c.encoder.EncodeEntry(e, fields)
	if err != nil {
		return err
	}
	defer line.Free()
	c.folder.write(name, strings.TrimSuffix(line.String(), "\n"))
	return nil
}

func (memberCore) Sync() error { return nil }
