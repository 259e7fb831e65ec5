// Package validate collects the errors in the fields of user input.
package validate
