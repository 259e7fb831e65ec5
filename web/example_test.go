package web_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// This example mounts the dashboard and the API in an application that has its own authentication.
func ExampleHandler() {
	s, err := core.New(memory.New(), nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	mux := http.NewServeMux()
	mux.Handle("/belfry/", http.StripPrefix("/belfry", web.Handler(s, &web.Options{
		User: func(r *http.Request) (name string, write bool) {
			name, _, _ = r.BasicAuth() // a reverse proxy has already verified the password
			return name, name == "ann"
		},
	})))
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/belfry/api/v1/jobs", http.NoBody)) //nolint:noctx // the example needs no context
	fmt.Println(w.Code, w.Header().Get("Content-Type"))
	// Output: 200 application/json
}
