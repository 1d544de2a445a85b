package control

import (
	"context"
	"net/http"
	"net/url"
)

// DatabaseOrder is what an operator can order about the data of an alias on a host.
type DatabaseOrder string

// The orders.
const (
	// Adopt makes the data of this host those of the database. Nobody else can know which data are right.
	Adopt DatabaseOrder = "adopt"
	// Rebuild replaces the data of this host by a copy of the primary's.
	Rebuild DatabaseOrder = "rebuild"
	// AcceptLoss lets this host take over although others may have transactions that it lacks.
	AcceptLoss DatabaseOrder = "accept-loss"
	// ClearLoss ends the warning of this host about transactions that were lost or discarded.
	ClearLoss DatabaseOrder = "clear-loss"
	// LowerPromise lets the weaker synchronous and strict of this primary count, in place of those of its predecessor.
	LowerPromise DatabaseOrder = "lower-promise"
	// Promote makes this host the primary, also if it never takes over by itself. It has a method of its own.
	Promote DatabaseOrder = "promote"
)

func (h *handler) orderDatabase(_ http.ResponseWriter, r *http.Request) (any, error) {
	order := DatabaseOrder(r.PathValue("order"))
	switch order {
	case Adopt, Rebuild, AcceptLoss, ClearLoss, LowerPromise:
		steps, err := h.node.OrderDatabase(r.Context(), r.PathValue("alias"), order)
		return stepsOf(steps), err
	case Promote:
		var body lostBody
		if err := readJSON(r, &body); err != nil {
			return nil, err
		}
		steps, err := h.node.Promote(r.Context(), r.PathValue("alias"), body.Lost)
		return stepsOf(steps), err
	}
	return nil, Errorf(NotFound, "no order %s: expected adopt, rebuild, accept-loss, clear-loss, lower-promise or promote", order)
}

// OrderDatabase sends an order about the data of an alias on this host, and returns what follows from it.
func (c *Client) OrderDatabase(ctx context.Context, alias string, order DatabaseOrder) ([]Step, error) {
	var response ordersResponse
	err := c.call(ctx, changeTimeout, http.MethodPost, "/v1/databases/"+url.PathEscape(alias)+"/"+string(order), nil, &response)
	return response.Steps, err
}

// Promote makes this host the primary of an alias. lost has the addresses of the hosts that are lost for good, with commas; "": none is.
func (c *Client) Promote(ctx context.Context, alias, lost string) ([]Step, error) {
	var body lostBody
	var response ordersResponse
	var err error
	if lost != "" {
		if body, err = parseLost(lost, "hosts"); err != nil {
			return nil, err
		}
	}
	err = c.call(ctx, changeTimeout, http.MethodPost, "/v1/databases/"+url.PathEscape(alias)+"/"+string(Promote), body, &response)
	return response.Steps, err
}
