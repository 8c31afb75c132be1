// Package wire lets other processes meet an embedded cluster as they meet a real one: admin REST of all its brokers,
// and its event log, over HTTP.
package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Handler serves an embedded cluster. Which broker is asked follows from the Host of a request: a broker id, or
// anything else for whichever broker answers.
func Handler(e *simulate.Embedded) http.Handler {
	s := &server{e: e}
	mux := http.NewServeMux()
	s.brokers(mux)
	s.namespaces(mux)
	s.topics(mux)
	s.scalable(mux)
	s.log(mux)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		answer(
			w,
			nil,
			&simulate.Error{
				Status: http.StatusNotFound,
				Err:    fmt.Errorf("the simulated cluster does not support %s %s", r.Method, r.URL.Path),
			},
		)
	})
	return http.NewCrossOriginProtection().Handler(mux)
}

type server struct {
	e          *simulate.Embedded
	publishers sync.Map // id -> held
	ids        atomic.Int64
}

// asked is the broker that a request is for; of those that are for any, the first one that answers. Where nobody is
// there who could answer, the connection breaks.
func (s *server) asked(r *http.Request) (string, error) {
	if s.e.Answers(r.Host) { // the usual case, without listing all brokers
		return r.Host, nil
	}
	brokers, err := s.e.Brokers(r.Context())
	if err != nil {
		return "", err
	}
	host, _, _ := net.SplitHostPort(r.Host)
	any := host == "localhost" || net.ParseIP(host) != nil
	for _, b := range brokers {
		any = any && b.ID != r.Host
	}
	for _, b := range brokers {
		if alive := b.Version != ""; alive && (any || b.ID == r.Host) {
			return b.ID, nil
		}
	}
	panic(http.ErrAbortHandler)
}

// answer writes a document, a text as it is, or what went wrong.
func answer(w http.ResponseWriter, document any, err error) {
	if err != nil {
		status := http.StatusInternalServerError
		if failed := (*simulate.Error)(nil); errors.As(err, &failed) {
			if failed.Status == 0 {
				panic(http.ErrAbortHandler)
			}
			status = failed.Status
		}
		w.WriteHeader(status)
		document = map[string]string{"reason": err.Error()}
	}
	switch d := document.(type) {
	case nil:
		w.WriteHeader(http.StatusNoContent)
	case string:
		fmt.Fprint(w, d)
	default:
		_ = json.NewEncoder(w).Encode(d) // who has gone needs no answer
	}
}

// get answers a question to a broker.
func (s *server) get(
	mux *http.ServeMux,
	path string,
	f func(ctx context.Context, r *http.Request, broker string) (any, error),
) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		id, err := s.asked(r)
		var document any
		if err == nil {
			document, err = f(r.Context(), r, id)
		}
		answer(w, document, err)
	})
}

// sentOn sends a request about a bundle on to the broker that serves it.
func (s *server) sentOn(w http.ResponseWriter, r *http.Request) {
	id, err := s.asked(r)
	owner := ""
	if err == nil {
		owner, err = s.e.OwnerOf(r.Context(), namespaceOf(r)+"/"+r.PathValue("range"))
	}
	switch {
	case err == nil && owner == "":
		err = &simulate.Error{Status: http.StatusPreconditionFailed, Err: errors.New("the bundle has no owner")}
	case err == nil && owner != id:
		http.Redirect(w, r, "http://"+owner+r.URL.Path, http.StatusTemporaryRedirect)
		return
	}
	answer(w, map[string]any{"hashPositions": map[string]int64{}}, err)
}

// constant answers always the same.
func constant(document any) func(context.Context, *http.Request, string) (any, error) {
	return func(context.Context, *http.Request, string) (any, error) { return document, nil }
}

func (s *server) brokers(mux *http.ServeMux) {
	get := func(path string, f func(ctx context.Context, r *http.Request, broker string) (any, error)) {
		s.get(mux, "/admin/v2/"+path, f)
	}
	ids := func(ctx context.Context, _ *http.Request, _ string) (any, error) { return s.e.BrokerIDs(ctx) }
	get("brokers", ids)
	get("brokers/{cluster}", ids)
	get("brokers/ready", constant("ok"))
	get("brokers/health", constant("ok"))
	get("brokers/version", s.version)
	get("brokers/configuration/runtime", s.runtime)
	get(
		"brokers/configuration/values",
		func(ctx context.Context, _ *http.Request, _ string) (any, error) { return s.e.DynamicConfig(ctx) },
	)
	get("brokers/configuration", func(context.Context, *http.Request, string) (any, error) {
		var names []string
		for _, k := range settings.Keys() {
			if k.Dynamic() {
				names = append(names, k.Name)
			}
		}
		return names, nil
	})
	mux.HandleFunc("POST /admin/v2/brokers/configuration/{key}/{value}", func(w http.ResponseWriter, r *http.Request) {
		answer(w, nil, s.e.SetDynamicConfig(r.Context(), r.PathValue("key"), r.PathValue("value")))
	})
	mux.HandleFunc("DELETE /admin/v2/brokers/configuration/{key}", func(w http.ResponseWriter, r *http.Request) {
		answer(w, nil, s.e.DeleteDynamicConfig(r.Context(), r.PathValue("key")))
	})
	get("brokers/leaderBroker", func(ctx context.Context, _ *http.Request, _ string) (any, error) {
		leader, err := s.e.Leader(ctx)
		if err == nil && leader == "" {
			err = &simulate.Error{Status: http.StatusNotFound, Err: errors.New("there is no leader")}
		}
		return map[string]string{"brokerId": leader, "serviceUrl": "http://" + leader}, err
	})
	get(
		"brokers/{cluster}/{broker}/ownedNamespaces",
		func(ctx context.Context, r *http.Request, _ string) (any, error) {
			owned, err := s.e.Owned(ctx, r.PathValue("broker"))
			out := map[string]any{}
			for _, bundle := range owned {
				out[bundle] = map[string]any{"broker_assignment": "shared", "is_controlled": false, "is_active": true}
			}
			return out, err
		},
	)
	get("broker-stats/mbeans", func(ctx context.Context, _ *http.Request, id string) (any, error) {
		used, err := s.e.ProcessCPU(ctx, id)
		beans := []bean{{Metrics: beanMetrics{ProcessCpuTime: max(int64(used), 1)}}}
		brokers, _ := s.e.Brokers(ctx) // ProcessCPU fails alike
		if i := slices.IndexFunc(brokers, func(b balance.Broker) bool { return b.ID == id }); i >= 0 {
			beans = append(beans, bean{Dimensions: map[string]string{"MBean": "java.lang:type=Runtime"},
				Metrics: beanMetrics{Uptime: max(s.e.Now().UnixMilli()-brokers[i].StartedAt, 1)}})
		}
		return beans, err
	})
	get("broker-stats/load-report", func(ctx context.Context, _ *http.Request, id string) (any, error) {
		report, err := s.e.LoadReport(ctx, id)
		if report.Simple != nil {
			return report.Simple, err
		}
		return report.Local, err
	})
}

// bean is an entry of broker-stats/mbeans.
type bean struct {
	Dimensions map[string]string `json:"dimensions,omitempty"`
	Metrics    beanMetrics       `json:"metrics"`
}

type beanMetrics struct {
	ProcessCpuTime int64 `json:",omitempty"` // ns
	Uptime         int64 `json:",omitempty"` // ms
}

// version is the request that probes time, so it takes as long as the broker's queues make it.
func (s *server) version(ctx context.Context, _ *http.Request, id string) (any, error) {
	probes, err := s.e.Probes(ctx)
	if probes != nil {
		took, _ := probes.Ping(ctx, id) // the broker has just answered
		err = cluster.SystemClock{}.Sleep(ctx, took)
	}
	var version string
	failed := s.e.With(ctx, func(c *simulate.Cluster) { version = c.Version() })
	return version, errors.Join(err, failed)
}

// runtime is the runtime configuration of a broker, as Pulsar tells it.
func (s *server) runtime(ctx context.Context, _ *http.Request, id string) (any, error) {
	values, err := s.e.RuntimeConfig(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range settings.Keys() {
		if k.Since != "" {
			delete(values, k.Name) // of a later version than the brokers'
		}
	}
	values["webServicePort"] = "Optional[" + id[strings.LastIndexByte(id, ':')+1:] + "]"
	values["loadManagerClassName"], err = s.e.LoadManagerOf(ctx, id)
	return values, err
}

func (s *server) namespaces(mux *http.ServeMux) {
	get := func(path string, f func(ctx context.Context, r *http.Request, broker string) (any, error)) {
		s.get(mux, "/admin/v2/"+path, f)
	}
	get("clusters", func(ctx context.Context, _ *http.Request, _ string) (any, error) {
		name, err := s.e.Name(ctx)
		return []string{name}, err
	})
	get("clusters/{cluster}/namespaceIsolationPolicies", constant(map[string]any{}))
	get("clusters/{cluster}/failureDomains", constant(map[string]any{}))
	get("tenants", func(ctx context.Context, _ *http.Request, _ string) (any, error) {
		namespaces, err := s.e.Namespaces(ctx)
		for i, ns := range namespaces {
			namespaces[i], _, _ = strings.Cut(ns, "/")
		}
		return slices.Compact(namespaces), err
	})
	get("namespaces/{tenant}", func(ctx context.Context, r *http.Request, _ string) (any, error) {
		namespaces, err := s.e.Namespaces(ctx)
		return slices.DeleteFunc(
			namespaces,
			func(ns string) bool { return !strings.HasPrefix(ns, r.PathValue("tenant")+"/") },
		), err
	})
	get("namespaces/{tenant}/{namespace}", func(ctx context.Context, _ *http.Request, _ string) (any, error) {
		name, err := s.e.Name(ctx)
		return map[string]any{"replication_clusters": []string{name}}, err
	})
	get("namespaces/{tenant}/{namespace}/antiAffinity", constant(""))
	get(
		"namespaces/{tenant}/{namespace}/replication",
		func(ctx context.Context, _ *http.Request, _ string) (any, error) {
			name, err := s.e.Name(ctx)
			return []string{name}, err
		},
	)
	get("namespaces/{tenant}/{namespace}/bundles", func(ctx context.Context, r *http.Request, _ string) (any, error) {
		bundles, err := s.e.Bundles(ctx, namespaceOf(r))
		boundaries := []string{}
		for i, bundle := range bundles {
			from, to, _ := strings.Cut(bundle[strings.LastIndexByte(bundle, '/')+1:], "_")
			if i == 0 {
				boundaries = append(boundaries, from)
			}
			boundaries = append(boundaries, to)
		}
		return map[string]any{"boundaries": boundaries, "numBundles": len(bundles)}, err
	})
	mux.HandleFunc("GET /admin/v2/namespaces/{tenant}/{namespace}/{range}/topicHashPositions", s.sentOn)
	mux.HandleFunc(
		"PUT /admin/v2/namespaces/{tenant}/{namespace}/{range}/unload",
		func(w http.ResponseWriter, r *http.Request) {
			answer(
				w,
				nil,
				s.e.Unload(r.Context(), namespaceOf(r)+"/"+r.PathValue("range"), r.FormValue("destinationBroker")),
			)
		},
	)
	mux.HandleFunc(
		"PUT /admin/v2/namespaces/{tenant}/{namespace}/{range}/split",
		func(w http.ResponseWriter, r *http.Request) {
			query := r.URL.Query()
			var positions []uint32
			_ = json.NewDecoder(r.Body).Decode(&positions) // none are given for most algorithms
			var boundaries []string
			for _, p := range positions {
				boundaries = append(boundaries, fmt.Sprintf("0x%08x", p))
			}
			unload, _ := strconv.ParseBool(query.Get("unload"))
			answer(
				w,
				nil,
				s.e.Split(
					r.Context(),
					namespaceOf(r)+"/"+r.PathValue("range"),
					query.Get("splitAlgorithmName"),
					boundaries,
					unload,
				),
			)
		},
	)
}

func namespaceOf(r *http.Request) string {
	return r.PathValue("tenant") + "/" + r.PathValue("namespace")
}
