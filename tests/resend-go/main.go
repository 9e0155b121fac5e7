// Sends through Resend's Go SDK, and compares the delivered attachment. tests/resend-go.sh sets the environment.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/resend/resend-go/v3"
)

const sender, reader = "alice@example.org", "bob@example.org"

var client = resend.NewClient(os.Getenv("RESEND_API_KEY"))

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func check(name string, holds bool, found any) {
	if !holds {
		log.Fatalf("FAILED: %s: %v", name, found)
	}
	fmt.Println("ok:", name)
}

func email(to string) *resend.SendEmailRequest {
	return &resend.SendEmailRequest{From: "Shop <" + sender + ">", To: []string{to}, Subject: "Go", Html: "<p>Ciao</p>"}
}

func withAttachment(size int) *resend.SendEmailRequest {
	request, content := email(reader), make([]byte, size)
	must(rand.Read(content))
	request.Attachments = []*resend.Attachment{{Filename: "random.bin", Content: content}}
	return request
}

func untilDelivered(id string) {
	deadline := time.Now().Add(2 * time.Minute)
	for must(client.Emails.Get(id)).LastEvent != "delivered" {
		if time.Now().After(deadline) {
			log.Fatalf("%s was not delivered", id)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func attachments() {
	request, options := withAttachment(18_000_000), &resend.SendEmailOptions{IdempotencyKey: "large"}
	id := must(client.Emails.SendWithOptions(context.Background(), request, options)).Id
	untilDelivered(id)
	message := must(exec.Command("curl", "-sSk", "-u", reader+":"+os.Getenv("PASSWORD"), os.Getenv("FIRST_MESSAGE")).Output())
	encoded := base64.StdEncoding.AppendEncode(nil, request.Attachments[0].Content)
	check("18 MB arrive unchanged", bytes.Contains(bytes.ReplaceAll(message, []byte("\r\n"), nil), encoded), len(message))
	again := must(client.Emails.SendWithOptions(context.Background(), request, options)).Id
	check("a retry has the same id", again == id, again)
	_, err := client.Emails.Send(withAttachment(46_500_000))
	check("the message keeps its limit", err != nil && strings.Contains(err.Error(), "must not exceed"), err)
}

func batches() {
	batch := []*resend.SendEmailRequest{email(reader), email("nobody@example.org"), email(reader)}
	_, err := client.Batch.Send(batch)
	check("a strict batch fails", err != nil && strings.Contains(err.Error(), "Item 1: nobody@"), err)
	options := &resend.BatchSendEmailOptions{BatchValidation: resend.BatchValidationPermissive}
	sent := must(client.Batch.SendWithOptions(context.Background(), batch, options))
	check("a permissive batch goes on", len(sent.Data) == 2 && len(sent.Errors) == 1 && sent.Errors[0].Index == 1, sent)
}

func schedule() {
	request := email(reader)
	request.ScheduledAt = "in 1 hour"
	id := must(client.Emails.Send(request)).Id
	must(client.Emails.Update(&resend.UpdateEmailRequest{Id: id, ScheduledAt: "in 2 days"}))
	must(client.Emails.Cancel(id))
	state := must(client.Emails.Get(id)).LastEvent
	check("a scheduled message is moved and canceled", state == "canceled", state)
}

func main() {
	attachments()
	batches()
	schedule()
}
