"""Uses the endpoint at the given port as an application uses a single server."""

import sys

import redis


def expect(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


r = redis.Redis("127.0.0.1", int(sys.argv[1]), client_name="app", decode_responses=True, socket_timeout=60)
expect(r.info()["cluster_enabled"], 0)

keys = [f"key{i:02}" for i in range(50)]
r.mset({key: key for key in keys})
expect(r.mget(keys), keys)
expect(sorted(r.keys()), keys)
expect(sorted(set(r.scan_iter(count=7))), keys)
expect(r.info("keyspace")["db0"]["keys"], len(keys))

# By default a pipeline is a transaction, which cannot span slots.
pipeline = r.pipeline(transaction=False)
for key in keys:
    pipeline.get(key)
expect(pipeline.execute(), keys)
try:
    r.pipeline().delete(keys[0]).delete(keys[1]).execute()
    sys.exit("a transaction across slots succeeded")
except redis.ResponseError as error:
    assert "hash tag" in str(error), error
expect(r.delete(*keys), len(keys))


def enqueue(transaction):
    count = int(transaction.get("{user}:n") or 0)
    transaction.multi()
    transaction.set("{user}:n", count + 1).rpush("{user}:jobs", "job")


with r.lock("lock", timeout=600):
    expect(r.transaction(enqueue, "{user}:n"), [True, 1])
expect(r.blpop("{user}:jobs", 60), ("{user}:jobs", "job"))

increment = r.register_script("return redis.call('incr', KEYS[1])")
expect([increment([key]) for key in keys], [1] * len(keys))

subscriber = r.pubsub()
subscriber.subscribe("news")
expect(subscriber.get_message(timeout=60)["type"], "subscribe")
expect(r.publish("news", "hello"), 1)
expect(subscriber.get_message(timeout=60)["data"], "hello")
