"""RedisVL before, during and after a failover. No call is retried.

Usage: job_redisvl.py PORT. It prints "middle", and ends a few rounds after a line of input.
"""

import itertools
import select
import struct
import sys

from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Num, Tag

URL = f"redis://127.0.0.1:{sys.argv[1]}"


def create(storage, algorithm):
    vector = {"dims": 2, "algorithm": algorithm, "distance_metric": "l2", "datatype": "float32"}
    index = SearchIndex.from_dict({
        "index": {"name": storage, "prefix": storage, "storage_type": storage},
        "fields": [{"name": "shop", "type": "tag"}, {"name": "note", "type": "text"},
                   {"name": "price", "type": "numeric"},
                   {"name": "embedding", "type": "vector", "attrs": vector}]}, redis_url=URL)
    index.create()
    return SearchIndex.from_existing(storage, redis_url=URL)  # reads the schema from FT.INFO


def check(index, number):
    def prices(query):
        return [int(row["price"]) for row in index.query(query)]

    point, price = [float(number), 1.0], {"return_fields": ["price"]}
    embedding = point if index.name == "json" else struct.pack("<2f", *point)
    index.load([{"shop": f"shop-{number}", "note": f"bike model{number}", "price": number,
                 "embedding": embedding}])
    assert index.query(CountQuery(Num("price") > 0)) == number
    assert prices(FilterQuery(Tag("shop") == f"shop-{number}", **price)) == [number]
    assert prices(TextQuery(f"bikes model{number}", "note", stopwords=None, **price))[0] == number
    assert prices(VectorRangeQuery(point, "embedding", distance_threshold=0.5, **price)) == [number]
    nearest = VectorQuery(point, "embedding", num_results=1, **price)
    first = VectorQuery(point, "embedding", filter_expression=Tag("shop") == "shop-1", **price)
    found = index.batch_query([nearest, first])
    assert [[int(row["price"]) for row in rows] for rows in found] == [[number], [1]], found


def main():
    indexes, numbers = [create("json", "hnsw"), create("hash", "flat")], itertools.count(1)

    def run_round():
        number = next(numbers)
        for index in indexes:
            check(index, number)

    run_round()
    print("middle", flush=True)
    while not select.select([sys.stdin], [], [], 0)[0]:
        run_round()
    for _ in range(5):
        run_round()
    for index in indexes:
        index.delete(drop=True)
    assert indexes[0].client.dbsize() == 0


if __name__ == "__main__":
    main()
