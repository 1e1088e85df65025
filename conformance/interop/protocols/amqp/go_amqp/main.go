// SPDX-License-Identifier: Apache-2.0

// go-amqp, unmodified: `amqp_go HOST:PORT [artemis]`. Scenario by scenario; the last line counts.
// This client has no transactions.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/Azure/go-amqp"
)

const (
	wait   = 15 * time.Second
	queue  = "queue"
	topic  = "topic"
	credit = 100
)

var (
	address string
	run     = time.Now().UnixMilli()
)

// failure ends a scenario.
type failure struct{ text string }

func fail(format string, values ...any) { panic(failure{fmt.Sprintf(format, values...)}) }

func check(err error, what string) {
	if err != nil {
		fail("%s: %v", what, err)
	}
}

func same[T any](expected, came T, what string) {
	if fmt.Sprint(expected) != fmt.Sprint(came) {
		fail("%s: expected %v, came %v", what, expected, came)
	}
}

func fresh(name string) string { return fmt.Sprintf("go.%s.%d", name, run) }

// soon ends whatever has not been answered in time.
func soon() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(wait, cancel)
	return ctx
}

// client is one connection with one session.
type client struct {
	*amqp.Conn
	*amqp.Session
}

func open(container string) client {
	conn, err := amqp.Dial(soon(), "amqp://a:a@"+address, &amqp.ConnOptions{ContainerID: container})
	check(err, "open")
	session, err := conn.NewSession(soon(), nil)
	check(err, "begin")
	return client{conn, session}
}

func (c client) close() { check(c.Conn.Close(), "close") }

func (c client) send(to, capability string, messages ...*amqp.Message) {
	sender, err := c.NewSender(soon(), to, &amqp.SenderOptions{TargetCapabilities: []string{capability}})
	check(err, "a sender to "+to)
	for _, message := range messages {
		check(sender.Send(soon(), message, nil), "send")
	}
	check(sender.Close(soon()), "the end of the sender")
}

func (c client) receiver(from string, options amqp.ReceiverOptions) receiver {
	options.Credit = credit
	made, err := c.NewReceiver(soon(), from, &options)
	check(err, "a receiver of "+from)
	return receiver{made}
}

func (c client) consumer(from, capability string) receiver {
	return c.receiver(from, amqp.ReceiverOptions{SourceCapabilities: []string{capability}})
}

type receiver struct{ *amqp.Receiver }

func (r receiver) message() *amqp.Message {
	message, err := r.Receive(soon(), nil)
	check(err, "receive")
	return message
}

func (r receiver) accept() string {
	message := r.message()
	check(r.AcceptMessage(soon(), message), "accept")
	return body(message)
}

func (r receiver) bodies(count int) (all []string) {
	for range count {
		all = append(all, r.accept())
	}
	return
}

func text(of string) *amqp.Message {
	return &amqp.Message{Header: &amqp.MessageHeader{Durable: true}, Value: of}
}

func texts(count int) (messages []*amqp.Message, bodies []string) {
	for number := range count {
		bodies = append(bodies, fmt.Sprint(number))
		messages = append(messages, text(fmt.Sprint(number)))
	}
	return
}

func body(message *amqp.Message) string {
	if message.Value != nil {
		return fmt.Sprint(message.Value)
	}
	return string(message.GetData())
}

func inOrder() {
	c, where := open(""), fresh("order")
	messages, expected := texts(50)
	c.send(where, queue, messages...)
	same(expected, c.consumer(where, queue).bodies(50), "bodies")
	c.close()
}

func large() {
	c, where := open(""), fresh("large")
	sent := bytes.Repeat([]byte("0123456789abcdef"), 10*1024*1024/16)
	c.send(where, queue, &amqp.Message{Header: &amqp.MessageHeader{Durable: true}, Data: [][]byte{sent}})
	if !bytes.Equal(c.consumer(where, queue).message().GetData(), sent) {
		fail("the body has changed")
	}
	c.close()
}

func everySubscriber() {
	c, where := open(""), fresh("topic")
	subscribers := []receiver{c.consumer(where, topic), c.consumer(where, topic)}
	c.send(where, topic, text("one"), text("two"))
	for _, subscriber := range subscribers {
		same([]string{"one", "two"}, subscriber.bodies(2), "bodies")
	}
	c.close()
}

func reply() {
	asking, answering, where := open(""), open(""), fresh("questions")
	answers := asking.receiver("", amqp.ReceiverOptions{DynamicAddress: true})
	question := text("question")
	question.Properties = &amqp.MessageProperties{ReplyTo: pointer(answers.Address()), CorrelationID: "c-1"}
	asking.send(where, queue, question)
	asked := answering.consumer(where, queue).message()
	answering.send(*asked.Properties.ReplyTo, queue, text(body(asked)+" answered"))
	same("question answered", answers.accept(), "the answer")
	asking.close()
	answering.close()
}

func outcomes() {
	c, where := open(""), fresh("outcomes")
	c.send(where, queue, text("one"))
	r := c.consumer(where, queue)
	check(r.ReleaseMessage(soon(), r.message()), "release")
	again := r.message()
	same(uint32(0), again.Header.DeliveryCount, "delivery count when released")
	check(r.ModifyMessage(soon(), again, &amqp.ModifyMessageOptions{DeliveryFailed: true}), "modify")
	again = r.message()
	same(uint32(1), again.Header.DeliveryCount, "delivery count when failed")
	check(r.RejectMessage(soon(), again, &amqp.Error{Condition: "test:bad"}), "reject")
	dead := c.consumer("DLQ", queue)
	for {
		message := dead.message()
		check(dead.AcceptMessage(soon(), message), "accept")
		if message.Annotations["x-opt-ORIG-QUEUE"] == where {
			break
		}
	}
	c.close()
}

func selected() {
	c, where := open(""), fresh("selector")
	filters := []amqp.LinkFilter{amqp.NewSelectorFilter("colour = 'red'")}
	red := c.receiver(where, amqp.ReceiverOptions{SourceCapabilities: []string{queue}, Filters: filters})
	for _, colour := range []string{"blue", "red"} {
		message := text(colour)
		message.ApplicationProperties = map[string]any{"colour": colour}
		c.send(where, queue, message)
	}
	same("red", red.accept(), "selected")
	c.close()
}

func browsed() {
	c, where := open(""), fresh("browsed")
	messages, expected := texts(5)
	c.send(where, queue, messages...)
	options := amqp.ReceiverOptions{SourceCapabilities: []string{queue}, SourceDistributionMode: amqp.SourceDistributionModeCopy}
	same(expected, c.receiver(where, options).bodies(5), "browsed")
	same(expected, c.consumer(where, queue).bodies(5), "consumed")
	c.close()
}

func durable() {
	where, container := fresh("durable"), fresh("container")
	options := amqp.ReceiverOptions{Name: "mine", SourceCapabilities: []string{topic}, SourceDurability: amqp.DurabilityUnsettledState,
		SourceExpiryPolicy: amqp.ExpiryPolicyNever}
	away := open(container)
	away.receiver(where, options)
	away.close()
	publisher := open("")
	publisher.send(where, topic, text("meanwhile"))
	publisher.close()
	back := open(container)
	subscriber := back.receiver(where, options)
	same("meanwhile", subscriber.accept(), "what was sent while away")
	check(subscriber.Close(soon()), "the end of the subscription")
	back.close()
}

func shared() {
	where, one, other := fresh("shared"), open(""), open("")
	options := amqp.ReceiverOptions{Name: where, SourceCapabilities: []string{topic, "shared", "global"}}
	first := one.receiver(where, options)
	one.send(where, topic, text("held"))
	first.message()
	second := other.receiver(where, options)
	one.close()
	same("held", second.accept(), "what the first has left")
	other.close()
}

func scheduled() {
	c, where, due := open(""), fresh("scheduled"), time.Now().UnixMilli()+1000
	c.send(where, queue, &amqp.Message{Value: "later", Annotations: amqp.Annotations{"x-opt-delivery-time": due}})
	c.consumer(where, queue).accept()
	same(true, time.Now().UnixMilli() >= due, "its time has come")
	c.close()
}

// Receivers close while messages are on their way to them, and the next ones get their handles.
func comingAndGoing() {
	const queues, count = 6, 300
	producing, consuming := open(""), open("")
	ends := make(chan any, 2*queues)
	beside := func(work func()) {
		defer func() { ends <- recover() }()
		work()
	}
	for index := range queues {
		where := fresh(fmt.Sprint("coming-and-going-", index))
		var messages []*amqp.Message
		for number := range count {
			message := amqp.NewMessage([]byte("short"))
			if index == 0 {
				// Others wait in the session while such a body is read from its file.
				message = amqp.NewMessage(make([]byte, 150_000))
			}
			message.ApplicationProperties = map[string]any{"queue": where, "number": number}
			messages = append(messages, message)
		}
		go beside(func() { producing.send(where, queue, messages...) })
		go beside(func() {
			for seen := map[any]bool{}; len(seen) < count; {
				receiver := consuming.receiver(where, amqp.ReceiverOptions{SourceCapabilities: []string{queue}})
				message := receiver.message()
				same[any](where, message.ApplicationProperties["queue"], "the queue of a message")
				number := message.ApplicationProperties["number"]
				same(false, seen[number], fmt.Sprint(number, " was accepted before"))
				seen[number] = true
				check(receiver.AcceptMessage(soon(), message), "accept")
				check(receiver.Close(soon()), "the end of the receiver")
			}
		})
	}
	for range 2 * queues {
		if problem := <-ends; problem != nil {
			panic(problem)
		}
	}
	producing.close()
	consuming.close()
}

func sessions() {
	c := open("")
	for range 20 {
		session, err := c.Conn.NewSession(soon(), nil)
		check(err, "begin")
		check(session.Close(soon()), "end")
	}
	c.close()
}

func wrongPassword() {
	conn, err := amqp.Dial(soon(), "amqp://a:wrong@"+address, nil)
	if err == nil {
		conn.Close()
		fail("expected a refusal, came a connection")
	}
	if errors.Is(err, context.Canceled) {
		fail("expected a refusal, came nothing in time")
	}
}

func pointer[T any](value T) *T { return &value }

// passes runs a scenario and says how it went.
func passes(title string, run func()) (passed bool) {
	began := time.Now()
	defer func() {
		switch problem := recover().(type) {
		case nil:
			fmt.Printf("ok      %s (%d ms)\n", title, time.Since(began).Milliseconds())
			passed = true
		case failure:
			fmt.Printf("FAILED  %s: %s\n", title, problem.text)
		default:
			panic(problem)
		}
	}()
	run()
	return
}

func main() {
	address = os.Args[1]
	results := []bool{
		passes("a queue → all messages in order", inOrder),
		passes("a body of 10 MiB → arrives whole", large),
		passes("a topic → every subscriber has every message", everySubscriber),
		passes("a question with a dynamic address for the answer → is answered there", reply),
		passes("released, modified, rejected → again, counted, in the dead-letter queue", outcomes),
		passes("a selector → the messages that match", selected),
		passes("a browser → sees what a consumer then takes", browsed),
		passes("a durable subscriber is away → its messages wait", durable),
		passes("a shared subscription → one takes what the other leaves", shared),
		passes("a scheduled message → not before its time", scheduled),
		passes("sessions begun and ended one after the other → each is answered", sessions),
		passes("a wrong password → is refused", wrongPassword),
	}
	// Artemis fails on the credit that this client gives behind its own detach.
	if !slices.Contains(os.Args, "artemis") {
		results = append(results, passes("receivers of one session come and go under load → each has its own queue's messages, once", comingAndGoing))
	}
	failed := len(results)
	for _, passed := range results {
		if passed {
			failed--
		}
	}
	fmt.Printf("%d passed, %d failed\n", len(results)-failed, failed)
	if failed > 0 {
		os.Exit(1)
	}
}
