// SPDX-License-Identifier: Apache-2.0

// The matrix's agent for go-amqp: `agent HOST PORT USER PASSWORD`. agents.py describes the requests.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	amqp "github.com/Azure/go-amqp"
)

type request struct {
	Op, Kind, ID, Address, Domain, Selector string
	Tx                                      *string
	Timeout                                 int `json:"timeout_ms"`
}

func typed(v any) []any {
	switch x := v.(type) {
	case nil:
		return []any{"null", nil}
	case bool:
		return []any{"bool", x}
	case string:
		return []any{"str", x}
	case []byte:
		return []any{"bytes", hex.EncodeToString(x)}
	case float32, float64:
		return []any{"float", x}
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return []any{"int", x}
	}
	return []any{fmt.Sprintf("%T", v), fmt.Sprint(v)}
}

func pointer[T any](v T) *T { return &v }

func build(kind, id string) *amqp.Message {
	m := &amqp.Message{
		Header:     &amqp.MessageHeader{Durable: true},
		Properties: &amqp.MessageProperties{CorrelationID: "corr-" + id, Subject: pointer("kind-" + kind)},
		ApplicationProperties: map[string]any{
			"p_str": "v\u00e4rde", "p_int": int32(7), "p_long": int64(1) << 40, "p_bool": true, "p_dbl": 2.5, "p_id": id,
		},
	}
	switch kind {
	case "text":
		m.Value = "h\u00e9llo \u2713 " + id
	case "bytes":
		b := make([]byte, 256)
		for i := range b {
			b[i] = byte(i)
		}
		m.Data = [][]byte{b}
	case "map":
		m.Value = map[string]any{"s": "v\u00e4rde", "i": int32(42), "l": int64(1) << 40, "d": 1.5, "b": true, "by": []byte{1, 2, 3}}
	}
	return m
}

func describe(m *amqp.Message) map[string]any {
	var body []any
	if len(m.Data) > 0 {
		var b []byte
		for _, d := range m.Data {
			b = append(b, d...)
		}
		body = []any{"bytes", hex.EncodeToString(b)}
	} else {
		switch x := m.Value.(type) {
		case nil:
			if len(m.Sequence) > 0 {
				body = []any{"sequence", fmt.Sprint(m.Sequence)}
			} else {
				body = []any{"none", nil}
			}
		case string:
			body = []any{"text", x}
		case []byte:
			body = []any{"bytes", hex.EncodeToString(x)}
		case map[string]any:
			o := map[string]any{}
			for k, v := range x {
				o[k] = typed(v)
			}
			body = []any{"map", o}
		case map[any]any:
			o := map[string]any{}
			for k, v := range x {
				o[fmt.Sprint(k)] = typed(v)
			}
			body = []any{"map", o}
		default:
			body = []any{fmt.Sprintf("%T", x), fmt.Sprint(x)}
		}
	}
	props := map[string]any{}
	for k, v := range m.ApplicationProperties {
		if strings.HasPrefix(k, "p_") {
			props[k] = typed(v)
		}
	}
	o := map[string]any{"body": body, "props": props, "durable": false, "corr": nil, "type": nil, "redelivered": false}
	if m.Header != nil {
		o["durable"] = m.Header.Durable
		o["redelivered"] = m.Header.DeliveryCount > 0
	}
	if m.Properties != nil {
		if m.Properties.CorrelationID != nil {
			o["corr"] = fmt.Sprint(m.Properties.CorrelationID)
		}
		if m.Properties.Subject != nil {
			o["type"] = *m.Properties.Subject
		}
	}
	return o
}

type subscription struct {
	session  *amqp.Session
	receiver *amqp.Receiver
}

var subscriptions = map[string]subscription{}

func handle(c *amqp.Conn, r request) (map[string]any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	out := map[string]any{}
	if r.Tx != nil {
		return nil, errors.New("unsupported: tx")
	}
	switch r.Op {
	case "send":
		s, err := c.NewSession(ctx, nil)
		if err != nil {
			return nil, err
		}
		defer s.Close(ctx)
		l, err := s.NewSender(ctx, r.Address, &amqp.SenderOptions{TargetCapabilities: []string{r.Domain}})
		if err != nil {
			return nil, err
		}
		if err := l.Send(ctx, build(r.Kind, r.ID), nil); err != nil {
			return nil, err
		}
		return out, l.Close(ctx)
	case "sub":
		s, err := c.NewSession(ctx, nil)
		if err != nil {
			return nil, err
		}
		o := &amqp.ReceiverOptions{SourceCapabilities: []string{r.Domain}, Credit: 10}
		if r.Selector != "" {
			o.Filters = []amqp.LinkFilter{amqp.NewSelectorFilter(r.Selector)}
		}
		l, err := s.NewReceiver(ctx, r.Address, o)
		if err != nil {
			return nil, err
		}
		subscriptions[r.Address] = subscription{s, l}
	case "recv":
		x := subscriptions[r.Address]
		waiting, stop := context.WithTimeout(context.Background(), time.Duration(r.Timeout)*time.Millisecond)
		defer stop()
		m, err := x.receiver.Receive(waiting, nil)
		if errors.Is(err, context.DeadlineExceeded) {
			out["msg"] = nil
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		if err := x.receiver.AcceptMessage(ctx, m); err != nil {
			return nil, err
		}
		out["msg"] = describe(m)
	case "unsub":
		if x, ok := subscriptions[r.Address]; ok {
			x.receiver.Close(ctx)
			x.session.Close(ctx)
			delete(subscriptions, r.Address)
		}
	default:
		return nil, errors.New("unsupported: " + r.Op)
	}
	return out, nil
}

func main() {
	c, err := amqp.Dial(context.Background(), "amqp://"+os.Args[1]+":"+os.Args[2], &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(os.Args[3], os.Args[4])})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	sc := bufio.NewScanner(os.Stdin)
	for sc.Scan() {
		var r request
		var o map[string]any
		err := json.Unmarshal(sc.Bytes(), &r)
		if err == nil {
			o, err = handle(c, r)
		}
		if err != nil {
			o = map[string]any{"error": err.Error()}
		}
		b, _ := json.Marshal(o)
		fmt.Println(string(b))
	}
	c.Close()
}
