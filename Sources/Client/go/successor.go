package concord

import "sync"

// A successor remembers the newest cluster that has answered and has taken over from another. Every request names it,
// so that its ancestors refuse the request.
type successor struct {
	mutex sync.Mutex
	id    string
}

// note takes the id in a response. That of a successor has 12 digits of its family, a mark, and then its time.
func (s *successor) note(cluster string) {
	if len(cluster) != 32 || cluster[12:18] != "5ecce5" {
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.id == "" || s.id[:12] != cluster[:12] || cluster > s.id {
		s.id = cluster
	}
}

func (s *successor) newest() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.id
}
