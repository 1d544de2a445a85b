package cause

// Order is a kind of command by which an operator holds a node back. State files, journals and
// requests between hosts have these words, so they never change.
type Order string

// The orders.
const (
	DrainOrder  Order = "drain"
	MoveOrder   Order = "move"
	FreezeOrder Order = "freeze"
	PauseOrder  Order = "pause"
)

// End returns the word that the journal has for the end of the order, such as end-drain.
func (o Order) End() string { return "end-" + string(o) }
