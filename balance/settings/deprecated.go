package settings

// deprecated maps the keys of earlier releases to what applies instead. They are accepted with a warning.
var deprecated = map[string]string{
	"ballastVia":                 "bundles are always moved through the admin API",
	"ballastChannelConcurrent":   "ballastMaxMovesAtOnce limits concurrent moves",
	"ballastCure":                "ballast doctor reports stuck bundles, and Pulsar's leader broker recovers them",
	"ballastPrePlace":            "use ballast place to assign unowned bundles",
	"ballastZooKeeper":           "load reports are read through the admin API",
	"ballastBundleStatsInterval": "bundle statistics are read when they are needed",
}
