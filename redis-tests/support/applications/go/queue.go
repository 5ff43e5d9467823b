// The application of queue_load.py with go-redis:
// queue <name> sentinel|direct|recipe|slow <host:port> ...
// recipes.py supplies the function connect().
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	pace       = 20 * time.Millisecond
	retryDelay = 10 * time.Millisecond
)

var ctx = context.Background()

func untilDone(call func() error) {
	for err := call(); err != nil && err != redis.Nil; err = call() {
		fmt.Println("error", err)
		time.Sleep(retryDelay)
	}
}

func push(client *redis.Client, keys []string, number int) {
	if number%3 == 0 {
		for _, key := range keys {
			untilDone(func() error { return client.RPush(ctx, key, number).Err() })
		}
		return
	}
	run := client.Pipelined
	if number%3 == 2 {
		run = client.TxPipelined
	}
	untilDone(func() error {
		_, err := run(ctx, func(batch redis.Pipeliner) error {
			for _, key := range keys {
				batch.RPush(ctx, key, number)
			}
			return nil
		})
		if err != nil && number%3 == 2 {
			return fmt.Errorf("in a transaction of go-redis: %w", err)
		}
		return err
	})
}

func makeSlowCalls(client *redis.Client, name string) {
	slowS, _ := strconv.Atoi(os.Getenv("SLOW_S"))
	fmt.Println(client.Do(ctx, "BLPOP", name+":none", slowS).Err())
	batch := client.Pipeline()
	batch.Incr(ctx, name+":count")
	batch.Do(ctx, "WAIT", 9, slowS*1000)
	_, err := batch.Exec(ctx)
	fmt.Println(err)
}

func main() {
	name, mode, addresses := os.Args[1], os.Args[2], os.Args[3:]
	if mode == "slow" {
		makeSlowCalls(connect(), name)
		return
	}
	keys := []string{name + ":writes", name + ":jobs"}
	var client *redis.Client
	if mode == "direct" {
		client = redis.NewClient(&redis.Options{Addr: addresses[0]})
	} else if mode == "recipe" {
		client = connect()
		go untilDone(func() error {
			job, err := client.BLPop(ctx, 0, name+":rare").Result()
			if err == nil {
				fmt.Println("woken", job[1])
			}
			return err
		})
	} else {
		client = redis.NewFailoverClient(
			&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addresses})
	}
	var inputEnded, producerEnded atomic.Bool
	go func() {
		io.Copy(io.Discard, os.Stdin)
		inputEnded.Store(true)
	}()
	go func() {
		for number := 0; !inputEnded.Load(); number++ {
			push(client, keys, number)
			fmt.Println("pushed", number)
			time.Sleep(pace)
		}
		producerEnded.Store(true)
	}()
	for {
		var job []string
		untilDone(func() (err error) {
			job, err = client.BLPop(ctx, time.Second, keys[1]).Result()
			return err
		})
		if len(job) > 0 {
			fmt.Println("popped", job[1])
		} else if producerEnded.Load() {
			return
		}
	}
}
