"""The source's users reach a standby, but no other follower."""

import tempfile
import unittest

from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow
from support.harness import wait_until
from support.resp import Client

LINK = ("link", "on", ">link", "+psync", "+replconf", "+ping", "+info")
LOGIN = ("--masteruser", "link", "--masterauth", "link")


def users(node):
    return b" ".join(call(node, "ACL", "USERS")).decode()


def accepts(node, *login):
    with node.client() as client:
        return not client.ask("AUTH", *login).is_error


class Standalone(FollowingTest):
    def test_users_arrive_before_later_writes_and_the_standby_keeps_its_own(self):
        [source, *_], standby = self.site(), self.site(*LOGIN)
        call(source, "ACL", "SETUSER", *LINK, "+acl|list")
        call(source, "ACL", "SETUSER", "default", "-debug")
        for name in ("app", "former"):
            call(source, "ACL", "SETUSER", name, "on", ">old")
        for name in ("link", "own", "app"):
            call(standby[0], "ACL", "SETUSER", name, "on", ">here")
        follow(standby[0], source)
        catch_up(standby[-1], source)
        self.assertEqual(users(standby[-1]), "app default former link own")
        call(source, "ACL", "DELUSER", "former")
        call(source, "ACL", "SETUSER", "app", "resetpass", ">new")
        catch_up(standby[-1], source)
        for node in standby:
            self.assertEqual(users(node), "app default link own")
            self.assertEqual([accepts(node, "app", word) for word in ("here", "old", "new")],
                             [False, False, True])
            self.assertTrue(accepts(node, "link", "here"))
            self.assertNotIn(b"-debug", b"".join(call(node, "ACL", "LIST")))

    def test_acl_load_at_a_standby_deletes_only_its_own_users(self):
        acl = self.enterContext(tempfile.NamedTemporaryFile("w"))
        acl.write("user default on nopass ~* &* +@all\n")
        acl.flush()
        [source, *_], standby = self.site(), self.site("--aclfile", acl.name)
        call(source, "ACL", "SETUSER", "app", "on", ">old")
        follow(standby[0], source)
        catch_up(standby[-1], source)
        call(standby[0], "ACL", "SETUSER", "own", "on", ">old")
        call(standby[0], "ACL", "LOAD")
        self.assertEqual(users(standby[-1]), "app default")
        call(source, "ACL", "SETUSER", "app", "resetpass", ">new")
        catch_up(standby[-1], source)
        self.assertTrue(accepts(standby[-1], "app", "new"))

    def test_a_shared_default_password_follows_the_source(self):
        [source, *_], standby = self.site(), self.site(*LOGIN)
        call(source, "ACL", "SETUSER", *LINK, "+acl|list")
        follow(standby[0], source)
        catch_up(standby[-1], source)
        with source.client() as there, standby[0].client() as here:
            def warns():
                return b"standby-users-differ" in here.raw("STATUS")
            there.call("CONFIG", "SET", "requirepass", "old")
            wait_until(warns, "the standby warns of its open default user", PATIENCE_S)
            here.call("CONFIG", "SET", "requirepass", "old")
            wait_until(lambda: not warns(), "the warning ends", PATIENCE_S)
            there.call("CONFIG", "SET", "requirepass", "new")
            there.call("SET", "later", "1")
            wait_until(lambda: here.call("GET", "later"), "the write arrives", PATIENCE_S)
            for node in standby:
                with Client(("127.0.0.1", node.port)) as client:
                    self.assertEqual([client.ask("AUTH", word).is_error for word in ("old", "new")],
                                     [True, False])
            for client in (here, there):
                client.call("CONFIG", "SET", "requirepass", "")


class InClusters(Standalone):
    NODES = 3


class WhoGetsWhat(FollowingTest):
    def test_a_link_without_acl_list_gets_deletions_also_after_a_restart(self):
        [source], [standby] = self.site(), self.site(*LOGIN, "--appendonly", "yes")
        call(source, "ACL", "SETUSER", *LINK)
        for node, names in ((source, ("both", "kept", "new")), (standby, ("both", "kept", "own"))):
            for name in names:
                call(node, "ACL", "SETUSER", name, "on", f">{node is source}")
        follow(standby, source)
        catch_up(standby, source)
        standby.kill()
        call(source, "ACL", "DELUSER", "both")
        standby.start()
        catch_up(standby, source)
        self.assertEqual(users(standby), "default kept own")
        self.assertTrue(accepts(standby, "kept", "False"))

    def test_a_former_source_learns_of_a_deletion_after_the_promotion(self):
        [first], [second] = self.site(), self.site()
        call(first, "ACL", "SETUSER", "former", "on", ">old")
        follow(second, first)
        catch_up(second, first)
        call(second, "REPLICAOF", "NO", "ONE")
        call(second, "ACL", "DELUSER", "former")
        follow(first, second)
        wait_until(lambda: users(first) == "default", "the user is deleted", PATIENCE_S)

    def test_a_deletion_holds_against_a_site_that_has_not_seen_it(self):
        [first], [second] = self.site(), self.site()
        for node, deleted, kept in ((first, "one", "two"), (second, "two", "one")):
            for name in (deleted, kept):
                call(node, "ACL", "SETUSER", name, "on", ">old")
            call(node, "ACL", "DELUSER", deleted)
        follow(second, first)
        catch_up(second, first)
        self.assertEqual(users(second), "default")
        call(first, "ACL", "SETUSER", "one", "on", ">new")
        catch_up(second, first)
        self.assertEqual(users(second), "default one")

    def test_the_stream_of_another_follower_has_no_users(self):
        [source] = self.site()
        call(source, "ACL", "SETUSER", "former", "on", ">old")
        follower = self.raw_follower(source)
        follower.psync()
        self.assertNotIn(b"former", follower.snapshot())
        call(source, "ACL", "DELUSER", "former")
        call(source, "ACL", "SETUSER", "app", "on", ">new")
        call(source, "SET", "key", "1")
        self.assertEqual(follower.next_write(), [b"SET", b"key", b"1"])


if __name__ == "__main__":
    unittest.main()
