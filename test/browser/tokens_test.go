package browser

import (
	"testing"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/web"
)

// The secret is shown only once, so the warning must not replace it, and must outlast its dialog.
func TestRelease_NewTokenShowsItsWarningAndItsSecret(t *testing.T) {
	t.Parallel()
	const warning = `Warning: the prefix "mail" also matches`
	v := newVisitor(t, web.Options{Trust: nobody})
	v.do("open", desktop(), navigate(v.base+"#/tokens"))
	v.signIn("admin", admintype.Grant{Role: admintype.RoleAdmin})
	v.do("create", click("[data-do=token]"), typeIn("dialog [name=name]", "mailer"), typeIn("dialog [name=prefixes]", "mail"), click("dialog .main"),
		see("Save this secret now"), see(warning))

	secret := evaluate[string](v, `document.getElementById("secret").textContent`)
	v.do("close the secret", click("dialog .main"), closed, see(warning))
	v.do("use the secret", click("[data-do=signOut]"), see("Sign in"), typeIn("dialog [name=token]", secret), click("dialog .main"),
		signedInAs("mailerSign out"))
	v.checkScriptErrors()
}
