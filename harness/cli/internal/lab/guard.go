package lab

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
)

// guard admits a request to the API only if all of these hold:
//
//   - The request names one of this server's hosts, so that another site cannot reach the API by pointing its own name here
//     (DNS rebinding).
//   - The request does not come from another origin's page, so that other sites cannot post to the API.
//   - It presents the token, if there is one. Without a token, only callers on this machine can reach the server.
type guard struct {
	token string
	host  string // the host part of the listen address
	port  int
	local bool // the server listens on loopback only
	names []string
}

// cookieName is the cookie in which a browser keeps the token.
const cookieName = "stormwatch-lab"

// newGuard makes the guard of a server that listens on an address.
func newGuard(address, token string) (*guard, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("listen on %q: want HOST:PORT, such as 127.0.0.1:%d", address, DefaultPort)
	}
	g := &guard{token: token, host: host}
	if g.port, err = strconv.Atoi(port); err != nil {
		return nil, fmt.Errorf("listen on %q: want a number for the port", address)
	}
	ip := net.ParseIP(host)
	g.local = host == "localhost" || ip != nil && ip.IsLoopback()
	if !g.local && token == "" {
		return nil, fmt.Errorf("listen on %s: other machines can reach it, so callers must present a token", address)
	}
	if ip == nil && host != "" {
		g.names = append(g.names, host)
	}
	if name, err := os.Hostname(); err == nil && !g.local {
		g.names = append(g.names, name)
	}
	return g, nil
}

// address returns the address by which this machine reaches the server.
func (g *guard) address() string {
	host := g.host
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strconv.Itoa(g.port))
}

// wrap returns a handler that passes admitted requests to next, and rejects all others.
func (g *guard) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		switch {
		case !g.isOwnHost(r.Host):
			writeError(w, http.StatusMisdirectedRequest,
				fmt.Errorf("the host %q does not belong to this server: use http://%s", r.Host, g.address()))
		case !sameOrigin(r):
			writeError(w, http.StatusForbidden, errors.New("a page from another origin may not use this server"))
		case g.token != "" && r.URL.Query().Has("token") && r.URL.Path == "/" && r.Method == http.MethodGet:
			g.login(w, r)
		case !g.authorized(r):
			w.Header().Set("WWW-Authenticate", `Bearer realm="stormwatch lab"`)
			writeError(w, http.StatusUnauthorized,
				errors.New("present the token that the lab printed: as Authorization: Bearer TOKEN, or open /?token=TOKEN in a browser"))
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// isOwnHost reports whether a request's Host header names this server, by an IP address (which DNS rebinding cannot fake) or by one of the
// server's names. A loopback host may have any port, because the request may come through an SSH tunnel.
func (g *guard) isOwnHost(hostport string) bool {
	host, port, err := net.SplitHostPort(hostport)
	if err != nil {
		host, port = strings.Trim(hostport, "[]"), "80"
	}
	ip := net.ParseIP(host)
	switch {
	case ip.IsLoopback() || strings.EqualFold(host, "localhost"):
		return true
	case port != strconv.Itoa(g.port):
		return false
	case ip != nil:
		return !g.local
	}
	return slices.ContainsFunc(g.names, func(name string) bool { return strings.EqualFold(host, name) })
}

// sameOrigin reports whether a request comes from this server's page, or from no page. Browsers send Origin with every request that could
// change something, and modern ones send Sec-Fetch-Site with all.
func sameOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" && !strings.EqualFold(origin, "http://"+r.Host) {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "same-origin", "none":
		return true
	}
	// The only cross-site request that is allowed is following a link to the live page.
	return r.Method == http.MethodGet && r.URL.Path == "/" && r.Header.Get("Sec-Fetch-Mode") == "navigate"
}

// login moves a valid token from the URL into a cookie, and redirects to the page.
func (g *guard) login(w http.ResponseWriter, r *http.Request) {
	if !g.validToken(r.URL.Query().Get("token")) {
		writeError(w, http.StatusUnauthorized, errors.New("that is not the token that the lab printed"))
		return
	}
	http.SetCookie(w, &http.Cookie{Name: cookieName, Value: g.token, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

func (g *guard) authorized(r *http.Request) bool {
	if g.token == "" {
		return true
	}
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return g.validToken(token)
	}
	cookie, err := r.Cookie(cookieName)
	return err == nil && g.validToken(cookie.Value)
}

// validToken checks a token in constant time.
func (g *guard) validToken(token string) bool {
	return subtle.ConstantTimeCompare([]byte(token), []byte(g.token)) == 1
}
