package migrate_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
)

func TestMoved(t *testing.T) {
	const s, m, e, u = migrate.Simple, migrate.Modular, migrate.Extensible, migrate.Unknown
	for _, x := range []struct {
		name     string
		followed migrate.Kind
		runs     []migrate.Kind
		to       migrate.Kind
	}{
		{"nobody answers", m, nil, u},
		{"nothing changed", m, []migrate.Kind{m, m}, u},
		{"the first broker is through", m, []migrate.Kind{e, m, m}, u},
		{"the last broker is not", m, []migrate.Kind{e, e, m}, u},
		{"all are through", m, []migrate.Kind{e, e, e}, e},
		{"and back", e, []migrate.Kind{m, m}, m},
		{"Extensible to Simple", e, []migrate.Kind{s}, s},
		{"Modular to Simple", m, []migrate.Kind{s, s}, s},
		{"two others", m, []migrate.Kind{e, s}, u},
		{"one that nobody knows", m, []migrate.Kind{e, u}, u},
		{"none known", m, []migrate.Kind{u}, u},
	} {
		if to, moved := migrate.Moved(x.followed, x.runs); to != x.to || moved != (x.to != u) {
			t.Errorf("%s: %v, %v, want %v", x.name, to, moved, x.to)
		}
	}
}
