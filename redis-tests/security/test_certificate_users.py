"""tls-auth-clients-user: a client certificate logs its client in as an ACL user."""

import http.client
import os
import ssl
import unittest

import redis

from support.cluster import steady_port
from support.fixtures.tls import TlsTest
from support.fixtures.tls import setUpModule  # noqa: F401
from support.harness import wait_until
from support.peers import newest

READER = ("on", "~*", "+@read", "+acl|whoami")
NOAUTH = "NOAUTH Authentication required."


class CertificateUsers(TlsTest):
    def start(self, *arguments, field="CN", **options):
        self.node = self.server("--tls-auth-clients-user", field, *arguments, **options)
        self.admin = self.node.client()
        self.addCleanup(self.admin.close)
        self.admin.call("ACL", "SETUSER", "client", *READER)

    def run_as(self, certificate, *words):
        return self.cli(self.node.tls_port, *words, flags=self.certificates.cli_flags(certificate))

    def users_of_certificates(self, **options):
        self.certificates.make("service", "ca",
                               extensions=["subjectAltName=DNS:client,URI:urn:a,URI:urn:b"])
        self.start("--tls-auth-clients", "optional", **options)
        self.admin.call("ACL", "SETUSER", "urn:b", *READER)
        users = {}
        for field in ("CN", "URI", "off"):
            self.admin.call("CONFIG", "SET", "tls-auth-clients-user", field)
            users[field] = [self.run_as(name, "ACL", "WHOAMI")
                            for name in ("client", "service", "")]
        return users

    def test_the_chosen_field_names_the_user(self):
        self.assertEqual(self.users_of_certificates(),
                         {"CN": ["client", NOAUTH, "default"],
                          "URI": ["default", "urn:b", "default"], "off": ["default"] * 3})

    def test_valkey_chooses_the_same_users_except_for_an_unknown_name(self):
        ours = self.users_of_certificates()
        self.assertEqual(self.users_of_certificates(binary=newest("valkey").path),
                         {**ours, "CN": ["client", "default", "default"]})

    def test_the_rules_apply_also_after_reset(self):
        self.start()
        client = self.redis(self.node)
        for _ in range(2):
            self.assertRaises(redis.exceptions.NoPermissionError, client.flushall)
            client.execute_command("RESET")

    def test_only_a_known_user_needs_no_password(self):
        self.start()
        self.admin.call("CONFIG", "SET", "requirepass", "secret")
        self.assertEqual(self.run_as("client", "EXISTS", "key"), "0")
        self.assertIn("NOAUTH", self.run_as("server", "EXISTS", "key"))
        self.assertLessEqual({b"tls-cert", b"server"}, set(self.admin.call("ACL", "LOG")[0]))
        stats = self.admin.call("INFO", "stats")
        self.assertRegex(stats, rb"(?s)denied_auth:0.*acl_access_denied_tls_cert:[1-9]")
        self.admin.call("CONFIG", "SET", "tls-auth-clients", "no")
        self.assertIn("NOAUTH", self.run_as("client", "EXISTS", "key"))

    def test_a_disabled_user_does_not_become_the_default_user(self):
        self.start()
        self.admin.call("ACL", "SETUSER", "client", "off")
        for words in (["FLUSHALL"], ["GET", "key"]):
            self.assertIn("NOAUTH", self.run_as("client", *words))

    def test_a_new_user_applies_to_a_client_that_is_already_connected(self):
        self.start()
        client = self.redis(self.node, "server")
        self.assertRaises(redis.exceptions.AuthenticationError, client.acl_whoami)
        self.admin.call("ACL", "SETUSER", "server", *READER)
        self.assertEqual(client.acl_whoami(), "server")

    def test_a_deleted_user_does_not_become_the_default_user(self):
        self.start()
        self.admin.call("ACL", "DELUSER", "client")
        self.assertEqual(self.run_as("client", "FLUSHALL"), NOAUTH)

    def test_https_has_the_same_user(self):
        port = steady_port()
        self.start("--http-port", str(port), "--tls-http", "yes")
        path = self.certificates.path
        context = ssl.create_default_context(cafile=path("ca.crt"))
        context.load_cert_chain(path("client.crt"), path("client.key"))
        for method, status in (("GET", 404), ("DELETE", 403)):
            web = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=30)
            self.addCleanup(web.close)
            web.request(method, "/keys/a")
            self.assertEqual(web.getresponse().status, status)

    def test_an_automatic_reload_ends_the_trust_in_a_replaced_ca(self):
        path = self.certificates.path
        os.link(path("ca.crt"), path("trusted.crt"))
        self.start("--tls-ca-cert-file", path("trusted.crt"), "--tls-auto-reload-interval", "1")
        self.assertEqual(self.run_as("client", "EXISTS", "key"), "0")
        self.certificates.make("other")
        os.replace(path("other.crt"), path("trusted.crt"))
        wait_until(lambda: self.run_as("client", "EXISTS", "key") != "0", "the client is refused")
        self.assertTrue(self.node.running)


if __name__ == "__main__":
    unittest.main()
