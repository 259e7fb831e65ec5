package core

import "github.com/belfry-io/belfry/core/storetype"

// As returns the optional interface T of a store, such as [DueCounter]. Unlike a type assertion, it also
// finds the interface behind a wrapper that embeds [Store]. The engine uses As, so such a wrapper keeps all
// optional interfaces, and can override any of their methods.
//
// The calls of a method that the wrapper does not override go directly to the wrapped store. A wrapper that
// changes keys or data must therefore override those methods. To hide them instead, embed an interface
// of your own, such as "type hidden interface{ core.Store }".
func As[T any](store Store) (T, bool) { return storetype.As[T](store) }
