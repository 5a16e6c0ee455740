// Uses etcd's concurrency package against the endpoints in the arguments, and prints the outcomes.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(ttl int) *concurrency.Session {
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:]}))
	check(client.Sync(ctx))
	return must(concurrency.NewSession(client, concurrency.WithTTL(ttl)))
}

// contend has 8 clients append 10 bytes each to a key. A lost update leaves it shorter.
func contend(key string, appendByte func(*concurrency.Session)) {
	client := connect(60).Client()
	must(client.Put(ctx, key, ""))
	var workers sync.WaitGroup
	for worker := 0; worker < 8; worker++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			session := connect(60)
			for i := 0; i < 10; i++ {
				appendByte(session)
			}
			check(session.Close())
		}()
	}
	workers.Wait()
	fmt.Printf("%s: %d\n", key, len(must(client.Get(ctx, key)).Kvs[0].Value))
}

func elect() {
	session := connect(10)
	first, second := concurrency.NewElection(session, "office"), concurrency.NewElection(connect(60), "office")
	leaders := concurrency.NewElection(connect(60), "office").Observe(ctx)
	report := func() { fmt.Printf("leader: %s\n", (<-leaders).Kvs[0].Value) }
	check(first.Campaign(ctx, "first"))
	report()
	elected := make(chan error)
	go func() { elected <- second.Campaign(ctx, "second") }()
	select {
	case err := <-elected:
		panic(fmt.Sprint("the second campaign ended while the first session was alive: ", err))
	case <-time.After(12 * time.Second):
	}
	check(first.Proclaim(ctx, "renamed"))
	report()
	session.Orphan()
	check(<-elected)
	report()
}

func main() {
	contend("mutex", func(session *concurrency.Session) {
		client, mutex := session.Client(), concurrency.NewMutex(session, "guard")
		check(mutex.Lock(ctx))
		must(client.Put(ctx, "mutex", string(must(client.Get(ctx, "mutex")).Kvs[0].Value)+"x"))
		check(mutex.Unlock(ctx))
	})
	contend("stm", func(session *concurrency.Session) {
		must(concurrency.NewSTM(session.Client(), func(stm concurrency.STM) error {
			// The second key is read at the revision of the first read.
			value := stm.Get("stm")
			if stm.Get("stm-copy") != value {
				return fmt.Errorf("the snapshot is torn at length %d", len(value))
			}
			stm.Put("stm", value+"x")
			stm.Put("stm-copy", value+"x")
			return nil
		}))
	})
	elect()
}
