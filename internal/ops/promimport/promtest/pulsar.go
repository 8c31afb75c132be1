package promtest

import (
	"fmt"
	"math"
	"strings"
)

// Constant is a series that always has a value.
func Constant(x float64) Value { return func(int64) float64 { return x } }

// Between limits a series to the scrapes from one time until before another.
func (v Value) Between(from, until int64) Value {
	return func(at int64) float64 {
		if at < from || at >= until {
			return math.NaN()
		}
		return v(at)
	}
}

// Except removes the scrapes from one time until before another.
func (v Value) Except(from, until int64) Value {
	return func(at int64) float64 {
		if at >= from && at < until {
			return math.NaN()
		}
		return v(at)
	}
}

// Times multiplies a series.
func (v Value) Times(x float64) Value { return func(at int64) float64 { return x * v(at) } }

// Always has a constant at the scrapes that the series has.
func (v Value) Always(x float64) Value { return func(at int64) float64 { return x + 0*v(at) } }

// Target returns the labels of the i-th broker's scrape target.
func Target(i int) Labels {
	return Labels{"cluster": "east", "job": "broker", "instance": fmt.Sprintf("10.0.0.%d:8080", i)}
}

// Broker adds the series of a broker with an advertised address. cpu is a percentage.
func (s *Server) Broker(target Labels, address string, cpu Value) {
	s.Add("pulsar_lb_cpu_usage", cpu, target, Labels{"broker": address})
	s.Add("pulsar_version_info", cpu.Always(1), target, Labels{"version": "4.2.4"})
	s.Add("up", func(at int64) float64 {
		if math.IsNaN(cpu(at)) {
			return 0
		}
		return 1
	}, target)
}

// Bundle adds a bundle of five topics whose messages of 1,000 bytes are each consumed twice. rate is messages per
// second.
func (s *Server) Bundle(target Labels, name string, rate Value) {
	labels := Labels{"bundle": name}
	s.traffic("pulsar_bundle_msg_", rate, target, labels)
	for _, count := range []string{"topics", "producer", "consumer"} {
		s.Add("pulsar_bundle_"+count+"_count", rate.Always(5), target, labels)
	}
}

// Topic adds a topic with the same kind of messages, labeled as by Pulsar's Helm chart.
func (s *Server) Topic(target Labels, name string, rate Value) {
	labels := Labels{"topic": name, "partition": "-1"}
	if topic, partition, ok := strings.Cut(name, "-partition-"); ok {
		labels = Labels{"topic": topic, "partition": partition}
	}
	s.traffic("pulsar_", rate, target, labels)
	s.Add("pulsar_producers_count", rate.Always(1), target, labels)
	s.Add("pulsar_consumers_count", rate.Always(2), target, labels)
}

func (s *Server) traffic(prefix string, rate Value, labels ...Labels) {
	s.Add(prefix+"rate_in", rate, labels...)
	s.Add(prefix+"rate_out", rate.Times(2), labels...)
	s.Add(prefix+"throughput_in", rate.Times(1000), labels...)
	s.Add(prefix+"throughput_out", rate.Times(2000), labels...)
}
