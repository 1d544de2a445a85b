package database

// This file has what the model needs besides the exported names. The model is an external test,
// because package modelserver imports this package.

const (
	ReportTimeout  = reportTimeout
	SilenceTimeout = silenceTimeout
)

var PromotionOf = promotionOf

func (s State) Check() error { return s.check() }

func (l Lineage) Has(h History) bool { return l.has(h) }

func (l Lineage) With(p Promotion) Lineage { return l.with(p) }
