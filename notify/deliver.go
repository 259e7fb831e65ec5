package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// maxRefusals is the number of refused messages after which a run stops sending to a receiver.
const maxRefusals = 50

// A delivery sends one receiver's queue during one run of the notifier.
type delivery struct {
	*round

	r        *Receiver
	deadline time.Time

	limit     int // notices per message; a refusal halves it and a success doubles it
	accepted  int
	refusals  int
	err       error // the error that stopped the latest flush
	refusal   error // the latest refusal that set a notice aside
	rejection error // the latest rejection of mail addresses
}

// report returns the delivery's problems, including those that did not stop it.
func (d *delivery) report() error {
	err := d.err
	p := d.m.queue(d.r.Name)
	if p.Refused > 0 {
		err = errors.Join(err, fmt.Errorf("the receiver refused %d notice(s); belfry will retry them, but you should check the receiver's configuration", p.Refused))
	}
	if d.accepted == 0 && !p.NotBefore.IsZero() {
		err = errors.Join(err, fmt.Errorf("the receiver's server asked belfry to wait until %s; the notices stay queued until then", p.NotBefore.UTC().Format(time.RFC3339)))
	}
	return errors.Join(d.refusal, d.rejection, err)
}

// flush sends the queue in order, and then retries refused notices until one is refused again. At
// the deadline it leaves the rest to the next run.
func (d *delivery) flush(ctx context.Context) error {
	d.gate.RLock()
	defer d.gate.RUnlock()
	if err := d.forgetEnded(ctx); err != nil {
		return err
	}
	for time.Now().Before(d.deadline) && d.refusals < maxRefusals {
		p := d.m.queue(d.r.Name)
		if ready, err := d.wait(ctx, p.NotBefore); !ready {
			return err
		}
		switch msg := p.next(d.r, d.limit); {
		case msg != nil && d.mustWait(msg):
			if found, err := d.promoteReady(ctx); err != nil || !found {
				return err
			}
		case msg != nil:
			if err := d.settle(ctx, msg, d.attempt(ctx, msg)); err != nil {
				return err
			}
		case p.Refused > 0 && d.refusal == nil:
			d.m.update(d.r.Name, (*pending).retryRefused)
		default:
			return nil
		}
	}
	return nil
}

// wait blocks until a Retry-After period ends. It returns false immediately if the period ends
// after the deadline.
func (d *delivery) wait(ctx context.Context, until time.Time) (bool, error) {
	if until.IsZero() {
		return true, nil
	}
	now, err := d.n.s.Now(ctx)
	if err != nil || until.Sub(now) > time.Until(d.deadline) {
		return false, err
	}
	if err := d.sleep(ctx, until.Sub(now)); err != nil {
		return false, err
	}
	d.m.update(d.r.Name, func(p *pending) { p.NotBefore = time.Time{} })
	return true, nil
}

// settle updates the queue with the result of an attempt. If it returns an error, the delivery
// stops.
func (d *delivery) settle(ctx context.Context, msg *Message, result error) error {
	count := len(msg.Notices)
	if result == nil {
		d.accepted++
		d.limit = min(2*d.limit, maxNotices)
		if d.r.Handler != "" {
			return d.recordDelivery(ctx, msg)
		}
		return d.n.saveProgress(ctx, d.m, d.r.Name, count)
	}
	if errors.Is(result, errRefused) {
		d.refused(msg, result)
		return nil
	}
	d.m.update(d.r.Name, func(p *pending) { p.Batch = count })
	limited, ok := errors.AsType[*rateLimitError](result)
	if !ok {
		return result
	}
	now, err := d.n.s.Now(ctx)
	if err == nil {
		d.m.update(d.r.Name, func(p *pending) { p.NotBefore = now.Add(limited.wait) })
	}
	return err
}

// refused handles a message that the receiver refused. A message with several notices is split in
// half. A single notice is retried without the job's output, and is set aside if the receiver
// refuses it again.
func (d *delivery) refused(msg *Message, err error) {
	d.refusals++
	d.limit = max(1, len(msg.Notices)/2)
	d.m.update(d.r.Name, func(p *pending) {
		switch {
		case len(msg.Notices) > 1:
			p.Batch = d.limit
		case !p.Bare:
			p.Bare = true
		default:
			p.Refused, p.Batch, p.Bare = p.Refused+1, 0, false
			d.refusal = fmt.Errorf("job %s: %w", msg.Notices[0].Job, err)
		}
	})
}

// attempt sends a message. If the mail server rejects an address, the notices go to a separate
// queue for that address. They also go there if that queue is not empty, which keeps the address's
// mail in order.
func (d *delivery) attempt(ctx context.Context, msg *Message) error {
	if d.r.Mail == nil {
		return d.send(ctx, d.r, msg)
	}
	r, mail := *d.r, *d.r.Mail
	r.Mail = &mail
	mail.skip = slices.DeleteFunc(mail.recipients(), func(to string) bool { return len(d.m.queue(r.only(to).Name).Notices) == 0 })
	err := d.send(ctx, &r, msg)
	if partial, ok := errors.AsType[*partialError](err); ok {
		mail.skip, d.rejection = append(mail.skip, partial.rejected...), err
	} else if err != nil {
		return err
	}
	for _, to := range mail.skip {
		d.m.push(r.only(to).Name, msg.Notices)
	}
	return nil
}
