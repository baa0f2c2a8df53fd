package gossip

import (
	"math/rand/v2"
	"time"
)

// rejoinAtOnce is the maximum number of missing members contacted in one round.
const rejoinAtOnce = 3

// announceLoop broadcasts this member's metadata to the gossip pool whenever it changes.
func (p *Pool) announceLoop() {
	for {
		select {
		case <-p.announce:
		case <-p.done:
			return
		}
		meta, err := p.cfg.Info().Encode()
		if err != nil {
			p.cfg.Logger.Warn("this member's record can't be spread by gossip; the others keep the last one", "err", err)
		} else if p.delegate.setMeta(meta) {
			// Do not wait for the broadcast, which would delay the next head. A newer record replaces a
			// queued one. The only possible error is the timeout.
			_ = p.list.UpdateNode(time.Nanosecond)
		}
		if !p.sleepUnlessClosed(p.intervals.announce) {
			return
		}
	}
}

// headLoop calls Config.OnHead when another member reports having newer events, such as revocations.
func (p *Pool) headLoop() {
	var last position
	for {
		select {
		case <-p.delegate.heard:
		case <-p.done:
			return
		}
		// Compare with this member's own head, not with the highest reported head. Otherwise one forged head
		// of 2^63 would hide all real ones.
		highest, own := p.delegate.takeHighest(), p.cfg.Info()
		if p.cfg.OnHead == nil || highest == last || !highest.isAfter(position{own.Epoch, own.Head}) {
			continue
		}
		last = highest
		p.cfg.OnHead(highest.epoch, highest.head)
		if !p.sleepUnlessClosed(p.intervals.heads) {
			return
		}
	}
}

// noteLoop logs the warnings queued by memberlist callbacks, which must not block.
func (p *Pool) noteLoop() {
	for {
		select {
		case n := <-p.delegate.notes:
			p.cfg.Logger.Warn(n.message, n.args...)
		case <-p.done:
			return
		}
	}
}

// rejoinLoop periodically contacts expected members that are missing from the pool.
func (p *Pool) rejoinLoop() {
	if p.cfg.Rejoin == nil {
		return
	}
	for p.sleepUnlessClosed(p.intervals.rejoin + rand.N(p.intervals.rejoinMore)) {
		if p.left.Load() {
			return
		}
		missing := p.missingAddrs(p.cfg.Rejoin())
		rand.Shuffle(len(missing), func(i, j int) { missing[i], missing[j] = missing[j], missing[i] })
		for _, addr := range missing[:min(len(missing), rejoinAtOnce)] {
			if p.isDone() {
				return
			}
			if err := p.joinAddr(addr); err != nil {
				p.cfg.Logger.Debug("cannot reconnect to a gossip member; trying again", "addr", addr, "err", err)
			}
		}
	}
}

// missingAddrs returns the addresses in addrs that have no live gossip member. It does not resolve host names
// and always returns them; contacting an existing member again is harmless.
func (p *Pool) missingAddrs(addrs []string) []string {
	liveAddrs := p.delegate.liveAddrs()
	var missing []string
	for _, addr := range addrs {
		if !liveAddrs[addr] && addr != p.addr {
			missing = append(missing, addr)
		}
	}
	return missing
}

func (p *Pool) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// sleepUnlessClosed waits for d. It returns false if the pool is closed first.
func (p *Pool) sleepUnlessClosed(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-p.done:
		return false
	}
}

func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
