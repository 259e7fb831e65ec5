package transport

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
)

// WriteError writes an error response with the status e.Status.
func WriteError(w http.ResponseWriter, e *ResponseError) {
	b, _ := json.Marshal(e) //nolint:errchkjson // strings always marshal
	w.Header().Set("Content-Type", contentTypeJSON)
	w.WriteHeader(e.Status)
	_, _ = w.Write(b) // an error means that the client is gone
}

// WriteBytes writes a binary response.
func WriteBytes(w http.ResponseWriter, b []byte) {
	w.Header().Set("Content-Type", contentTypeBinary)
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	_, _ = w.Write(b)
}

// WriteJSON writes v as a JSON response.
func WriteJSON(w http.ResponseWriter, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		WriteError(w, &ResponseError{Status: http.StatusInternalServerError, Code: "invalid", Message: "encode response: " + err.Error()})
		return
	}
	w.Header().Set("Content-Type", contentTypeJSON)
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	_, _ = w.Write(b) // an error means that the client is gone
}

// ReadBody reads a request body of at most limit bytes. It returns a [ResponseError] if the body is
// too large. Any other error means that the client is gone.
func ReadBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	size := r.ContentLength
	if size > limit {
		size = -1 // let MaxBytesReader hit the limit, so that net/http knows about it
	}
	b, err := readLimited(http.MaxBytesReader(w, r.Body, limit), size, limit)
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, &ResponseError{Status: http.StatusRequestEntityTooLarge, Code: "invalid", Message: fmt.Sprintf("the request has more than %d bytes", limit)}
	}
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	return b, nil
}
