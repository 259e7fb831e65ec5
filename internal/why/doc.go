// Package why explains why a fire time ran, did not run or is still waiting, for "belfry why" and the
// dashboard.
package why
