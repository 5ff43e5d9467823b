"""Search indexes with every kind of option, and changes of them."""

ALIASES = (b"current", b"previous")


def run_lines(server, *lines):
    with server.client() as client:
        for line in lines:
            reply = client.ask(*line.split())
            assert not reply.is_error and b"\r\n-" not in reply.raw, (line, reply)


def create_indexes(server):
    run_lines(
        server,
        "FT.CREATE books PREFIX 2 book: comic: LANGUAGE german SCORE 0.5 STOPWORDS 1 der SCHEMA"
        " genre AS g TAG SEPARATOR | CASESENSITIVE INDEXEMPTY shop GEO title TEXT WEIGHT 3 NOSTEM",
        "FT.CREATE maps ON JSON PREFIX 1 map: SCHEMA $.scale AS scale NUMERIC SORTABLE $.v AS v"
        " VECTOR HNSW 10 TYPE FLOAT16 DIM 2 DISTANCE_METRIC IP M 5 EF_RUNTIME 77 INDEXMISSING",
        "FT.CREATE drafts PREFIX 1 draft: SCHEMA n NUMERIC",
        "FT.ALIASADD current books", "FT.ALIASADD previous maps",
        *(f"HSET {kind}:{n} n {n} weight {n}" for kind in ("book", "draft") for n in range(5)))


def change_indexes(server):
    """The field `weight` could be taken for an option of the text field before it."""
    run_lines(server, "FT.ALTER books SCHEMA ADD weight NUMERIC", "FT.ALIASDEL previous",
              "MULTI", "HSET note:1 n 1", "FT.CREATE notes PREFIX 1 note: SCHEMA n TAG", "EXEC",
              "FT.ALIASUPDATE current notes", "FT.DROPINDEX drafts DD")


def indexes_of(server):
    """The definition and the documents behind each name and alias."""
    found = {}
    with server.client() as client:
        for name in (*client.call("FT._LIST"), *ALIASES):
            info = client.ask("FT.INFO", name)
            if info.value != b"Unknown index name":
                keys = client.call("FT.SEARCH", name, "*", "NOCONTENT")[1:]
                found[name] = info.plain()[:8], sorted(keys)
    return found
