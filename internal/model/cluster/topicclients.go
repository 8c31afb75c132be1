package cluster

// TopicClients counts the clients that are connected to a topic or partition.
type TopicClients struct {
	Topic     string
	Bundle    string // as the broker's periodic statistics name it; "" in a live count
	Producers int
	Consumers map[string]int // by subscription
}

// Total is the number of producers and consumers.
func (t TopicClients) Total() int {
	total := t.Producers
	for _, n := range t.Consumers {
		total += n
	}
	return total
}
