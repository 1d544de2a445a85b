package control

import (
	"context"
	"net/http"
	"net/url"
)

// Attribute is a setting that can be changed while the daemon runs.
type Attribute struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type attributesResponse struct {
	Attributes []Attribute `json:"attributes"`
}

type attributeBody struct {
	Value *string `json:"value"`
}

func (h *handler) listAttributes(http.ResponseWriter, *http.Request) (any, error) {
	return attributesResponse{h.node.Daemon.Attributes()}, nil
}

func (h *handler) getAttribute(_ http.ResponseWriter, r *http.Request) (any, error) {
	for _, a := range h.node.Daemon.Attributes() {
		if a.Name == r.PathValue("name") {
			return a, nil
		}
	}
	return nil, Errorf(NotFound, "no attribute %q", r.PathValue("name"))
}

func (h *handler) setAttribute(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body attributeBody
	if err := readJSON(r, &body); err != nil {
		return nil, err
	}
	if body.Value == nil {
		return nil, Errorf(Invalid, "value: missing")
	}
	return h.node.Daemon.SetAttribute(r.Context(), r.PathValue("name"), *body.Value)
}

// configuration responds with secrets.
func (h *handler) configuration(w http.ResponseWriter, _ *http.Request) (any, error) {
	w.Header().Set("Content-Type", "application/yaml")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(h.node.Daemon.Configuration()) // fails only if the client has gone
	return nil, nil
}

// Attribute returns one attribute.
func (c *Client) Attribute(ctx context.Context, name string) (a Attribute, err error) {
	err = c.call(ctx, readTimeout, http.MethodGet, "/v1/attributes/"+url.PathEscape(name), nil, &a)
	return a, err
}

// SetAttribute changes an attribute and returns it as it is now.
func (c *Client) SetAttribute(ctx context.Context, name, value string) (a Attribute, err error) {
	err = c.call(ctx, changeTimeout, http.MethodPut, "/v1/attributes/"+url.PathEscape(name), attributeBody{&value}, &a)
	return a, err
}

// Configuration returns the running configuration as a file, with its secrets.
func (c *Client) Configuration(ctx context.Context) ([]byte, error) {
	var file []byte
	err := c.call(ctx, readTimeout, http.MethodGet, "/v1/configuration", nil, &file)
	return file, err
}
