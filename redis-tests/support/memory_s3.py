"""An S3 bucket in this process, whose requests a test can count and refuse."""

import hashlib
import http.server
import threading
import urllib.parse
from xml.sax.saxutils import escape


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def reply(self, status, body=b"", etag=b""):
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.send_header("ETag", f'"{hashlib.md5(etag or body).hexdigest()}"')
        self.send_header("Last-Modified", "Fri, 01 Jan 2027 00:00:00 GMT")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def listing(self, query):
        prefix, rows = query.get("prefix", ""), set()
        for key, data in dict(self.server.objects).items():
            if not key.startswith(prefix):
                continue
            folder, slash, _ = key.removeprefix(prefix).partition("/")
            rows.add(f"<CommonPrefixes><Prefix>{escape(prefix + folder)}/</Prefix></CommonPrefixes>"
                     if slash and query.get("delimiter") else
                     f"<Contents><Key>{escape(key)}</Key><Size>{len(data)}</Size>"
                     "<LastModified>2027-01-01T00:00:00.000Z</LastModified><StorageClass>"
                     f"{'GLACIER' if key in self.server.archived else 'STANDARD'}"
                     "</StorageClass></Contents>")
        return f"<ListBucketResult>{''.join(sorted(rows))}</ListBucketResult>".encode()

    def handle_any(self):
        address, store = urllib.parse.urlsplit(self.path), self.server
        key = urllib.parse.unquote(address.path)[1:].partition("/")[2]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        store.requests.append((self.command, key))
        refusal = store.refuse(self.command, key)
        if self.command == "GET" and key in store.archived:
            refusal = 403, "InvalidObjectState"
        if self.command in ("GET", "HEAD") and key and key not in store.objects:
            refusal = 404, "NoSuchKey"
        if refusal:
            self.reply(refusal[0], f"<Error><Code>{refusal[1]}</Code></Error>".encode())
        elif not key:
            self.reply(200, self.listing(dict(urllib.parse.parse_qsl(address.query))))
        elif self.command == "PUT":
            store.objects[key] = body
            self.reply(200, etag=body)
        elif self.command == "DELETE":
            store.objects.pop(key, None)
            self.reply(204)
        else:
            self.reply(200, store.objects[key])

    do_GET = do_HEAD = do_PUT = do_DELETE = handle_any


class MemoryS3(http.server.ThreadingHTTPServer):
    """`refuse(method, key)` may return a status and a code. The key of the bucket is empty."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Request)
        self.objects, self.archived, self.requests = {}, set(), []
        self.refuse = lambda method, key: None
        self.section = ("[s3]\ntype = s3\nprovider = Other\naccess_key_id = id\n"
                        "secret_access_key = word\n"
                        f"endpoint = http://127.0.0.1:{self.server_port}\n")
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """A killed rclone breaks its connection."""

    def close(self):
        self.shutdown()
        self.server_close()
