package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/apache/pulsar-client-go/pulsar/auth"
)

// javaAuth is the package of the authentication classes of Pulsar's own clients.
const javaAuth = "org.apache.pulsar.client.impl.auth."

// pluginProvider creates the provider that authPlugin and authParams describe; nil if they disable authentication.
func pluginProvider(plugin, text string) (auth.Provider, error) {
	object, err := pluginParams(plugin, text)
	if err != nil {
		return nil, err
	}
	var p map[string]string
	_ = json.Unmarshal([]byte(object), &p) // valid for the plugins that read p
	switch plugin {
	case javaAuth + "AuthenticationDisabled":
		return nil, nil
	case javaAuth + "AuthenticationKeyStoreTls":
		return nil, errors.New("key stores are not read: convert the key store to PEM and set tlsCertFile and tlsKeyFile")
	case "token", javaAuth + "AuthenticationToken":
		return tokenProvider(p["token"], p["file"])
	case "oauth2", javaAuth + "oauth2.AuthenticationOAuth2":
		if kind := p["type"]; kind != auth.ConfigParamTypeClientCredentials {
			return nil, fmt.Errorf("authParams has the type %q: only client_credentials is supported", kind)
		}
		o := OAuth2{IssuerURL: p["issuerUrl"], ClientID: p["clientId"], Audience: p["audience"], Scope: p["scope"],
			KeyFile: p["privateKey"]}
		return o.provider(p["tokenEndpointAuthMethod"],
			TLS{TrustCertsFile: p["trustCertsFilePath"], CertFile: p["tlsCertFile"], KeyFile: p["tlsKeyFile"]})
	}
	return auth.NewProvider(plugin, object)
}

// filePath converts a file: URI to a path. Any other text is returned as it is.
func filePath(text string) string {
	path, isURI := strings.CutPrefix(text, "file:")
	if !isURI {
		return text
	}
	path = strings.TrimPrefix(path, "//")
	if unescaped, err := url.PathUnescape(path); err == nil {
		return unescaped
	}
	return path
}

// pluginParams are the parameters of a plug-in as the client library reads them: a JSON object. A client.conf may have
// them as Pulsar's own clients take them besides: a bare token, token:TEXT or file:PATH, USER:PASSWORD,
// tlsCertFile:PATH,tlsKeyFile:PATH. Pulsar: AuthenticationToken, AuthenticationBasic, AuthenticationTls,
// AuthenticationOAuth2. Errors do not show the text, which may be a secret.
func pluginParams(plugin, text string) (string, error) {
	params, object := map[string]string{}, strings.HasPrefix(strings.TrimSpace(text), "{")
	if object {
		if json.Unmarshal([]byte(text), &params) != nil {
			return "", errors.New("authParams must be a JSON object with string values, and nothing after it")
		}
	}
	switch plugin {
	case "token", javaAuth + "AuthenticationToken":
		kind, rest, _ := strings.Cut(text, ":")
		switch {
		case object:
		case kind == "token":
			params["token"] = rest
		case kind == "file":
			params["file"] = filePath(text)
		default:
			params["token"] = text
		}
	case "basic", javaAuth + "AuthenticationBasic":
		user, password, ok := strings.Cut(text, ":")
		switch {
		case object:
			if id, ok := params["userId"]; ok {
				params["username"] = id
			}
		case ok:
			params["username"], params["password"] = user, password
		default:
			return "", errors.New(`authParams must be USER:PASSWORD or {"userId": "...", "password": "..."}`)
		}
	case "tls", javaAuth + "AuthenticationTls":
		if !object {
			for pair := range strings.SplitSeq(text, ",") {
				key, value, _ := strings.Cut(pair, ":")
				params[strings.TrimSpace(key)] = strings.TrimSpace(value)
			}
		}
		for _, key := range []string{"tlsCertFile", "tlsKeyFile"} {
			if params[key] == "" {
				return "", fmt.Errorf("authParams has no %s; it must be tlsCertFile:PATH,tlsKeyFile:PATH", key)
			}
		}
	case "oauth2", javaAuth + "oauth2.AuthenticationOAuth2":
		if !object {
			return "", errors.New(`authParams must be {"issuerUrl": "...", "privateKey": "...", "audience": "..."}`)
		}
		if params[auth.ConfigParamType] == "" {
			params[auth.ConfigParamType] = auth.ConfigParamTypeClientCredentials
		}
	default:
		if text == "" {
			return "{}", nil
		}
		return text, nil
	}
	b, err := json.Marshal(params)
	return string(b), err
}
