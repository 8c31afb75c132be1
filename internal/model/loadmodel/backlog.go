package loadmodel

// MoveBacklog books catch-up traffic, which no statistics show yet, on a broker. from is where it was booked, or -1.
func (m *Model) MoveBacklog(t Traffic, from, to int) {
	if from >= 0 {
		m.accounts[from].clients = m.accounts[from].clients.Minus(t)
	}
	m.accounts[to].clients = m.accounts[to].clients.Plus(t)
}
