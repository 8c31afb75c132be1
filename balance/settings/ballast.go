package settings

import "time"

// Ballast are Ballast's own keys, described by the same tags as Settings. Durations are written with a unit ("30s",
// "5m").
type Ballast struct {
	// Connection. The names are those of Pulsar's client.conf; brokerServiceURL and adminUrl are read too.

	ServiceURL                    string   `key:"serviceUrl" alias:"brokerServiceUrl" type:"string" default:"pulsar://localhost:6650" group:"Connection" doc:"binary protocol URL, pulsar:// or pulsar+ssl://; separate several hosts with commas"`
	WebServiceURL                 string   `key:"webServiceUrl" alias:"adminUrl" type:"string" default:"http://localhost:8080" group:"Connection" doc:"admin API URL, http:// or https://; separate several hosts with commas"`
	ListenerName                  string   `key:"listenerName" type:"string" default:"" group:"Connection" doc:"advertised listener of the brokers to use; empty = the internal one"`
	BallastBrokerAddresses        []string `key:"ballastBrokerAddresses" type:"list" default:"" group:"Connection" doc:"brokerId=host:port pairs that override the admin API address of brokers whose advertised address is unreachable"`
	AuthPlugin                    string   `key:"authPlugin" type:"string" default:"" group:"Connection" doc:"authentication plugin: a short name or the Java class from client.conf"`
	AuthParams                    string   `key:"authParams" type:"string" default:"" secret:"true" group:"Connection" doc:"parameters of the authentication plugin"`
	Token                         string   `key:"token" type:"string" default:"" secret:"true" group:"Connection" doc:"token to authenticate with"`
	TokenFile                     string   `key:"tokenFile" type:"string" default:"" group:"Connection" doc:"file with the token, read again when it changes"`
	TLSCertFile                   string   `key:"tlsCertFile" alias:"tlsCertificateFilePath" type:"string" default:"" group:"Connection" doc:"client certificate (PEM)"`
	TLSKeyFile                    string   `key:"tlsKeyFile" alias:"tlsKeyFilePath" type:"string" default:"" group:"Connection" doc:"key of the client certificate (PEM)"`
	TLSTrustCertsFilePath         string   `key:"tlsTrustCertsFilePath" type:"string" default:"" group:"Connection" doc:"trusted CA certificates (PEM); empty = the system's"`
	TLSAllowInsecureConnection    bool     `key:"tlsAllowInsecureConnection" type:"boolean" default:"false" group:"Connection" doc:"accept any certificate"`
	TLSEnableHostnameVerification bool     `key:"tlsEnableHostnameVerification" type:"boolean" default:"false" group:"Connection" doc:"accepted for client.conf; host names are always verified unless tlsAllowInsecureConnection is set"`
	IssuerEndpoint                string   `key:"issuerEndpoint" type:"string" default:"" group:"Connection" doc:"OAuth 2.0: issuer"`
	ClientID                      string   `key:"clientId" type:"string" default:"" group:"Connection" doc:"OAuth 2.0: client id"`
	Audience                      string   `key:"audience" type:"string" default:"" group:"Connection" doc:"OAuth 2.0: audience"`
	Scope                         string   `key:"scope" type:"string" default:"" group:"Connection" doc:"OAuth 2.0: scope"`
	KeyFile                       string   `key:"keyFile" type:"string" default:"" group:"Connection" doc:"OAuth 2.0: file with the client's key"`

	BallastAPIURL       string `key:"ballastApiUrl" type:"string" default:"" group:"Connection" doc:"dashboard URL of a running Ballast, whose API then serves commands instead of Pulsar"`
	BallastAPIToken     string `key:"ballastApiToken" type:"string" default:"" secret:"true" group:"Connection" doc:"dashboard token for ballastApiUrl"`
	BallastAPITokenFile string `key:"ballastApiTokenFile" type:"string" default:"" group:"Connection" doc:"file with the dashboard token for ballastApiUrl"`

	// Running.

	BallastMode              string        `key:"ballastMode" type:"string" default:"advise" oneof:"observe|advise|govern" group:"Running" doc:"observe: compare with Pulsar's balancer; advise: dry run that plans and explains; govern: actively balance"`
	BallastStrategy          string        `key:"ballastStrategy" type:"string" default:"Hindsight" oneof:"Hindsight|Pulsar" group:"Running" doc:"strategy to use unless Ballast's settings name one; Hindsight: Ballast's own; Pulsar: those in the cluster's configuration, as in observe mode"`
	BallastTakeOver          bool          `key:"ballastTakeOver" type:"boolean" default:"false" group:"Running" doc:"govern: disable built-in shedding while Ballast runs, and restore it on exit"`
	BallastSplit             string        `key:"ballastSplit" type:"string" default:"balance" oneof:"balance|auto|on|off" group:"Running" doc:"balance: split a bundle when no move can fix a lasting imbalance, if the cluster has loadBalancerAutoBundleSplitEnabled=true; on: also if it has not, and then enforce loadBalancerNamespaceBundleMax... too; auto: like on for Modular and Simple, like balance for Extensible; off: never split"`
	BallastCycleInterval     time.Duration `key:"ballastCycleInterval" type:"duration" default:"5s" range:"1s.." group:"Running" doc:"interval between cycles; defaults to 1m with Pulsar's strategies, which count cycles"`
	BallastSurgeSampling     bool          `key:"ballastSurgeSampling" type:"boolean" default:"true" group:"Running" doc:"govern, with Hindsight and cycles of at most 15s: watch each broker's CPU time, its busiest topic and the others in turn, and read more topic counters on one that may be heading for overload; false = wait for the brokers' statistics"`
	BallastRelieveDelay      bool          `key:"ballastRelieveDelay" type:"boolean" default:"true" group:"Running" doc:"with Hindsight: a broker that makes its clients wait sheds load whatever utilization it reports; false = delay is only measured and shown, and closes no restart gate"`
	BallastRemedyStuckTopics bool          `key:"ballastRemedyStuckTopics" type:"boolean" default:"true" group:"Running" doc:"with ballastTakeOver: unload a stuck topic and, if that does not help, move its bundle once; false = stuck topics are only reported"`
	BallastWriteOwnership    bool          `key:"ballastWriteOwnership" type:"boolean" default:"true" group:"Running" doc:"with ballastTakeOver, on Extensible: move the bundles of a dead or failing broker by writing to the service unit state channel; false = a crash lasts until Pulsar reassigns them"`
	BallastHealthChecks      bool          `key:"ballastHealthChecks" type:"boolean" default:"true" group:"Running" doc:"run the brokers' health checks: a broker that fails receives no bundles, and if most fail, moves and restarts stop; disable only if the check itself is broken"`
	BallastRepairs           []string      `key:"ballastRepairs" type:"list" default:"" group:"Running" doc:"optional fixes to Pulsar's strategies, by name"`

	// Reporting: what brokers do not publish themselves.

	BallastReport         string        `key:"ballastReport" type:"string" default:"auto" oneof:"auto|never|always" group:"Reporting" doc:"whether Ballast publishes the load reports of Modular and Simple brokers on system topics; auto: in advise and govern, not in observe"`
	BallastReportInterval time.Duration `key:"ballastReportInterval" type:"duration" default:"0s" range:"0s.." group:"Reporting" doc:"polling interval for load reports; 0s = four times per statistics update, at most every loadBalancerReportUpdateMinIntervalMillis"`

	// Decision log.

	BallastReview            bool          `key:"ballastReview" type:"boolean" default:"false" group:"Decision log" doc:"govern: execute a plan only after ballast approve"`
	BallastDecisionRetention time.Duration `key:"ballastDecisionRetention" type:"duration" default:"168h" range:"0s.." group:"Decision log" doc:"how long the decision log keeps records, within its size limit; 0s = no age limit"`

	// Limits on what is moved.

	BallastMaxBundlesPerCycle int64         `key:"ballastMaxBundlesPerCycle" type:"int" default:"0" unit:"bundles" range:"0.." group:"Limits" doc:"maximum bundles moved per cycle; 0 = no limit"`
	BallastMaxTopicsPerSecond float64       `key:"ballastMaxTopicsPerSecond" type:"double" default:"500" unit:"topics/s" range:"0.." group:"Limits" doc:"maximum topics moved per second, averaged over a cycle; 0 = no limit"`
	BallastBundleCoolDown     time.Duration `key:"ballastBundleCoolDown" type:"duration" default:"10m" range:"0s.." group:"Limits" doc:"minimum time before Ballast moves a bundle again, unless something else has moved it since; shortened on a broker far above the median load, to no less than two statistics intervals, or 30s if its clients wait"`
	BallastBrokerCoolDown     time.Duration `key:"ballastBrokerCoolDown" type:"duration" default:"0s" range:"0s.." group:"Limits" doc:"a broker is neither source nor destination again within this time after a move; 0s = the strategy's own delay alone"`
	BallastUnloadTimeout      time.Duration `key:"ballastUnloadTimeout" type:"duration" default:"70s" range:"1s.." group:"Limits" doc:"timeout of one unload request; the leader's 15s lease also limits it"`
	BallastUnloadAttempts     int64         `key:"ballastUnloadAttempts" type:"int" default:"3" range:"1..10" group:"Limits" doc:"Modular and Simple clusters: maximum unloads to get a bundle to its destination, which those brokers do not guarantee"`
	BallastVerifyTimeout      time.Duration `key:"ballastVerifyTimeout" type:"duration" default:"30s" range:"1s.." group:"Limits" doc:"how long to wait for a moved bundle to show up at its new owner"`

	// Of these, what the guard watches besides.

	BallastMaxBundlesPerSource      int64         `key:"ballastMaxBundlesPerSource" type:"int" default:"0" unit:"bundles" range:"0.." group:"Limits" doc:"maximum bundles moved from one broker per cycle; 0 = no limit"`
	BallastMaxBundlesPerDestination int64         `key:"ballastMaxBundlesPerDestination" type:"int" default:"0" unit:"bundles" range:"0.." group:"Limits" doc:"maximum bundles moved to one broker per cycle; 0 = no limit"`
	BallastMaxThroughputPerCycle    float64       `key:"ballastMaxThroughputPerCycle" type:"double" default:"0" unit:"bytes/s" range:"0.." group:"Limits" doc:"maximum throughput (in plus out) moved per cycle; a larger bundle moves alone; 0 = no limit"`
	BallastGainBy                   string        `key:"ballastGainBy" type:"string" default:"strategy" oneof:"strategy|usage|throughput|traffic|off" group:"Limits" doc:"figure by which a move must lower the busier broker, relative to capacity; strategy: usage or traffic for Pulsar's shedders, while Hindsight judges gain itself; traffic: messages or bytes"`
	BallastNewBrokerTime            time.Duration `key:"ballastNewBrokerTime" type:"duration" default:"10m" range:"0s.." group:"Limits" doc:"warm-up time of a new broker, during which it receives load gradually and sheds none while below average; 0s = no warm-up"`
	BallastNewBrokerPercent         float64       `key:"ballastNewBrokerPercent" type:"double" default:"10" unit:"percent" range:"0..100" group:"Limits" doc:"maximum share of all bundles, and of all topics, moved to a new broker per cycle; 0 = no limit"`
	BallastDrainPoints              float64       `key:"ballastDrainPoints" type:"double" default:"5" unit:"percent points" range:"0..100" group:"Limits" doc:"share of all topics, above an equal share, that balancing may put on a broker during a drain; the drain itself gives up to 5% of load balance to stay within it; 0 = no limit"`
	BallastMaxSilentBrokersPercent  float64       `key:"ballastMaxSilentBrokersPercent" type:"double" default:"25" unit:"percent" range:"0..100" group:"Limits" doc:"moves stop when a larger share of brokers, and at least two, have no fresh load data; 0 = no limit"`
	BallastOscillationWindow        time.Duration `key:"ballastOscillationWindow" type:"duration" default:"1h" range:"0s.." group:"Limits" doc:"reversals within this time count as flapping; also the first cooldown after flapping; 0s = off"`
	BallastOscillationTurns         int64         `key:"ballastOscillationTurns" type:"int" default:"4" range:"0..15" group:"Limits" doc:"reversals after which a bundle (or, except with Hindsight, a broker) cools down for the whole window; from half as many, each one doubles its cooldown; 0 = off"`
	BallastMaxMovesAtOnce           int64         `key:"ballastMaxMovesAtOnce" type:"int" default:"4" unit:"moves" range:"0.." group:"Limits" doc:"maximum concurrent moves; concurrency grows by one after a success and halves after a move that fails, is slow or affects clients; 0 = one at a time, with no backoff"`
	BallastSlowMove                 time.Duration `key:"ballastSlowMove" type:"duration" default:"20s" range:"0s.." group:"Limits" doc:"a move that takes longer counts as slow; 0s = off"`
	BallastMaxPublishLatency        time.Duration `key:"ballastMaxPublishLatency" type:"duration" default:"500ms" range:"0s.." group:"Limits" doc:"moves slow down when a broker's p99 publish latency exceeds both this and twice its baseline; 0s = off"`
	BallastMaxReconnectRate         float64       `key:"ballastMaxReconnectRate" type:"double" default:"50" unit:"connections/s" range:"0.." group:"Limits" doc:"moves slow down when a broker's rate of new connections exceeds both this and twice its baseline; 0 = off"`
	BallastMaintenanceWindows       []string      `key:"ballastMaintenanceWindows" type:"list" default:"" group:"Limits" doc:"times when rebalancing is allowed, such as Mon-Fri 22:00-06:00 Europe/Berlin; the prefix not excludes a window; empty = always"`

	BallastProtectTransactions string `key:"ballastProtectTransactions" type:"string" default:"detected" group:"Limits" doc:"Modular and Simple clusters with transactions, where an unload can lose commits: the namespaces that no automatic move or split unloads; detected: those found to use transactions; all: every one; all-except:tenant/ns,tenant/*: all but those declared free of transactions; off: none"`

	BallastAcceptHarms []string `key:"ballastAcceptHarms" type:"list" default:"" group:"Limits" doc:"harms that every move may do in some namespaces, as HARM:NAMESPACE, such as message-drop:metrics/* or fencing:shop/locks; the harms are those of --accept, except overload"`

	BallastClientMetricsInterval time.Duration `key:"ballastClientMetricsInterval" type:"duration" default:"30s" range:"0s.." group:"Limits" doc:"minimum time between two scrapes of /metrics of one broker: before it receives busy bundles, to avoid slow destinations, and for two minutes after a move, for ballastMaxPublishLatency and ballastMaxReconnectRate; 0s = never scrape, which disables that check and both limits"`

	// Balance: the strategy Hindsight.

	BallastBalanceTolerance float64       `key:"ballastBalanceTolerance" type:"double" default:"7" unit:"percent" range:"1..100" group:"Balance" doc:"Hindsight: lasting load above the fair share that starts a rebalance; halved once after a start or a change of brokers, and widened by headroom and volatile traffic"`
	BallastBalanceMemory    time.Duration `key:"ballastBalanceMemory" type:"duration" default:"3m" range:"0s.." group:"Balance" doc:"Hindsight: half-life of a bundle's load history; 0s = all samples have equal weight"`
	BallastBalanceQuiet     time.Duration `key:"ballastBalanceQuiet" type:"duration" default:"4m" range:"0s.." group:"Balance" doc:"Hindsight: delay after a broker leaves or restarts, shortened under overload; 0s = no delay"`

	BallastSpread string `key:"ballastSpread" type:"string" default:"prefer" oneof:"off|prefer|move" group:"Balance" doc:"spreading of namespaces and partitioned topics over brokers and zones; prefer: moves that Hindsight or a drain makes anyway spread them; move: Hindsight also moves bundles only to spread them; off: load alone decides"`

	// Load.

	BallastLoadSource            string        `key:"ballastLoadSource" type:"string" default:"published" oneof:"published|derived" group:"Load" doc:"averages that Pulsar's strategies use: published takes the brokers' own, derived computes them from raw usage; Hindsight always uses raw usage"`
	BallastLoadHalfLife          time.Duration `key:"ballastLoadHalfLife" type:"duration" default:"5m" range:"0s.." group:"Load" doc:"derived load: half-life of the average; 0s = use the latest value"`
	BallastCPUWeight             float64       `key:"ballastCPUWeight" type:"double" default:"1.0" range:"0.." group:"Load" doc:"derived load: weight of CPU usage"`
	BallastMemoryWeight          float64       `key:"ballastMemoryWeight" type:"double" default:"0" range:"0.." group:"Load" doc:"derived load: weight of heap usage"`
	BallastDirectMemoryWeight    float64       `key:"ballastDirectMemoryWeight" type:"double" default:"0" range:"0.." group:"Load" doc:"derived load: weight of direct memory usage"`
	BallastBandwidthInWeight     float64       `key:"ballastBandwidthInWeight" type:"double" default:"1.0" range:"0.." group:"Load" doc:"derived load: weight of inbound bandwidth usage"`
	BallastBandwidthOutWeight    float64       `key:"ballastBandwidthOutWeight" type:"double" default:"1.0" range:"0.." group:"Load" doc:"derived load: weight of outbound bandwidth usage"`
	BallastTargetUtilization     float64       `key:"ballastTargetUtilization" type:"double" default:"70" unit:"percent" range:"1..100" group:"Load" doc:"utilization that the recommended broker count stays under with one broker lost"`
	BallastCapacityOverridesFile string        `key:"ballastCapacityOverridesFile" type:"string" default:"" group:"Load" doc:"JSON or YAML file with per-broker capacities that override the reported ones, and with zones"`

	BallastSurviveZoneLoss bool `key:"ballastSurviveZoneLoss" type:"boolean" default:"false" group:"Load" doc:"the recommended broker count also stays under ballastTargetUtilization with any one zone lost"`

	// Kubernetes.

	BallastKubeStatefulSets []string `key:"ballastKubeStatefulSets" type:"list" default:"" group:"Kubernetes" doc:"the brokers' StatefulSets, as name or namespace/name; the expected broker count follows their replicas; empty = Kubernetes is not watched"`
	BallastKubeAutoDrain    bool     `key:"ballastKubeAutoDrain" type:"boolean" default:"false" group:"Kubernetes" doc:"govern: drain a broker whenever Kubernetes terminates its pod; requires ballastKubeStatefulSets"`
	BallastKubeconfig       string   `key:"ballastKubeconfig" type:"string" default:"" group:"Kubernetes" doc:"kubeconfig file; empty = the pod's service account, or kubectl's files if ballastKubeContext is set"`
	BallastKubeContext      string   `key:"ballastKubeContext" type:"string" default:"" group:"Kubernetes" doc:"kubeconfig context; empty = the current context of ballastKubeconfig"`

	// Alarms.

	BallastWebhookURL string `key:"ballastWebhookUrl" type:"string" default:"" secret:"true" group:"Dashboard, alerts and logging" doc:"Slack-compatible webhook that receives alerts; empty = none"`

	// Dashboard, alerts and logging.

	BallastHTTPListenAddress  string   `key:"ballastHttpListenAddress" type:"string" default:"127.0.0.1:8484" group:"Dashboard, alerts and logging" doc:"address of the dashboard, metrics (/metrics) and probes (/healthz, /readyz); empty = off"`
	BallastHTTPTokenFile      string   `key:"ballastHttpTokenFile" type:"string" default:"" group:"Dashboard, alerts and logging" doc:"file of name:token lines for dashboard and API users, local ones included; # starts a comment; read on every request"`
	BallastHTTPOperators      []string `key:"ballastHttpOperators" type:"list" default:"" group:"Dashboard, alerts and logging" doc:"dashboard and API users who may change the cluster; all other users are read-only; empty = every user may"`
	BallastHTTPUserHeader     string   `key:"ballastHttpUserHeader" type:"string" default:"" group:"Dashboard, alerts and logging" doc:"header in which a trusted proxy passes the user name, such as X-Forwarded-User"`
	BallastHTTPTrustedProxies []string `key:"ballastHttpTrustedProxies" type:"list" default:"" group:"Dashboard, alerts and logging" doc:"addresses or networks (10.0.0.0/8) of proxies whose ballastHttpUserHeader is trusted"`
	BallastHTTPCertFile       string   `key:"ballastHttpCertFile" type:"string" default:"" group:"Dashboard, alerts and logging" doc:"certificate (PEM) to serve https with; empty = http"`
	BallastHTTPKeyFile        string   `key:"ballastHttpKeyFile" type:"string" default:"" group:"Dashboard, alerts and logging" doc:"private key (PEM) for ballastHttpCertFile"`
	BallastHTTPClientCAFile   string   `key:"ballastHttpClientCaFile" type:"string" default:"" group:"Dashboard, alerts and logging" doc:"CA (PEM) whose client certificates grant dashboard access"`

	BallastHTTPTrustLocal          bool `key:"ballastHttpTrustLocal" type:"boolean" default:"false" group:"Dashboard, alerts and logging" doc:"give local connections full access although Ballast holds credentials for Pulsar, as the Helm chart does; no effect once a login is configured"`
	BallastHTTPAuthenticateMetrics bool `key:"ballastHttpAuthenticateMetrics" type:"boolean" default:"false" group:"Dashboard, alerts and logging" doc:"require a dashboard login for /metrics, like the brokers' authenticateMetricsEndpoint"`

	BallastLogLevel  string `key:"ballastLogLevel" type:"string" default:"info" oneof:"debug|info|warn|error" group:"Dashboard, alerts and logging" doc:"minimum log level"`
	BallastLogFormat string `key:"ballastLogFormat" type:"string" default:"text" oneof:"text|json" group:"Dashboard, alerts and logging" doc:"log format"`
}

// DefaultBallast returns the defaults of Ballast's own keys.
func DefaultBallast() *Ballast {
	b := new(Ballast)
	setDefaults(b, ballastKeys, 0)
	return b
}
