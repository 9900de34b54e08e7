"""Incidents, each from the front page to its cure. Commands only cause an incident, and check that it is over.

With PICTURES=FOLDER, their pages are saved.
"""

import contextlib
import json
import os
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, Producer
from harness import programs
from harness.browser import DESKTOP, PHONE, Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port, run
from harness.secured import SecuredCluster, password_of
from harness.waiting import PATIENCE_SECONDS, until

from proofs.console.test_pages import ConsoleTest

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
STRING_CONVERTER = "org.apache.kafka.connect.storage.StringConverter"


class Incident(ConsoleTest):
    def front_page(self) -> None:
        self.page.goto("about:blank")
        self.page.goto("/")
        expect(self.page.locator(".title .badge").first).to_be_visible()

    def follow(self, link: str) -> None:
        self.page.get_by_role("link", name=link, exact=True).first.click()

    def fill(self, label: str, text: str) -> None:
        self.page.get_by_label(label, exact=True).last.fill(text)

    def confirm(self, previewed: str, picture: str | None = None) -> None:
        """Applies the preview of the open dialog."""
        expect(self.page.locator(".outcome")).to_contain_text(previewed)
        if picture:
            self.look(picture)
        self.press("Apply")
        expect(self.page.get_by_role("dialog")).to_have_count(0)

    def change(self, previewed: str, picture: str | None = None) -> None:
        self.press("Preview")
        self.confirm(previewed, picture)

    def look(self, name: str) -> None:
        """Checks that the page fits a phone. With PICTURES=FOLDER, also saves it in light, dark and narrow."""
        for look in ("narrow", "dark", "light"):
            self.page.set_viewport_size(PHONE if look == "narrow" else DESKTOP)
            self.page.emulate_media(color_scheme="dark" if look == "dark" else "light")
            self.expect_no_sideways_scrolling()
            if folder := os.environ.get("PICTURES"):
                self.page.screenshot(path=f"{folder}/{name}-{look}.png", full_page=self.page.get_by_role("dialog").count() == 0)


class InASecuredCluster(Incident):
    cluster: SecuredCluster

    @classmethod
    def setUpClass(cls) -> None:
        lab = cls.enterClassContext(Lab())
        cls.cluster = SecuredCluster(lab, services=("console", "registry", "connect"))
        cls.browser = Browser(lab)

    def open(self, console: str, **options: Any) -> None:
        super().open(console, http_credentials={"username": "admin", "password": password_of("admin")}, **options)

    def read_as(self, group: str, topic: str) -> list[str]:
        return self.cluster.milena("consume", topic, "--group", group, "--exit").split()

    def bill(self) -> list[int]:
        """A consumer that runs to the end of its topic, or fails at a value that is no number."""
        settings = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False, "enable.partition.eof": True}
        consumer: Any = Consumer({"bootstrap.servers": self.cluster.bootstrap, **settings})
        consumer.subscribe(["invoices"])
        amounts = []
        with contextlib.closing(consumer), contextlib.suppress(ValueError):
            while not (record := consumer.poll(PATIENCE_SECONDS)).error():
                amounts.append(int(record.value()))
                consumer.commit(record, asynchronous=False)
        return amounts

    def test_a_poison_record(self) -> None:
        an_hour_ago = int(1000 * (time.time() - 3600))
        lines = [json.dumps({"key": "invoice", "value": value, "timestamp": an_hour_ago}) for value in ("1", "not-a-number", "2", "3")]
        self.cluster.milena("produce", "invoices", "--json", stdin="\n".join(lines))
        self.assertEqual(self.bill(), [1])
        self.assertEqual(self.bill(), [])

        self.front_page()
        self.visit("billing")
        expect(self.page.locator(".finding")).to_contain_text("3 records behind")
        self.look("group")
        self.press("Skip")
        self.change("not-a-number", "skip")
        self.assertEqual(self.bill(), [2, 3])

        self.front_page()
        expect(self.page.locator(".explanation")).not_to_contain_text("billing")

    def test_a_group_behind_retention(self) -> None:
        self.cluster.milena("topic", "create", "clicks", "--partitions", "2")
        self.cluster.milena("produce", "clicks", "--partition", "1", stdin="read\n")
        self.cluster.milena("group", "reset", "reports", "--topic", "clicks", "--to", "latest", "--execute")
        self.cluster.milena("produce", "clicks", "--partition", "0", stdin="lost\nlost\nkept\n")
        self.cluster.milena("topic", "delete-records", "clicks", "--partition", "0", "--before", "2")

        self.front_page()
        self.follow("Group reports")
        self.press("Reset offsets")
        self.change("2 records were deleted before the group read them", "retention")

        self.front_page()
        expect(self.page.locator(".finding", has_text="reports")).to_have_count(0)
        self.assertEqual(self.read_as("reports", "clicks"), ["kept"])

    def test_a_full_dead_letter_topic(self) -> None:
        self.cluster.milena("produce", "scans", "-H", "by=gate", stdin="".join(f"parcel {number}\n" for number in range(300)))
        file = self.cluster.lab.folder / "scans.txt"
        config = {
            "name": "tracker",
            "connector.class": "FileStreamSink",
            "topics": "scans",
            "file": str(file),
            "value.converter": JSON_CONVERTER,
            "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": "scans-dlq",
            "errors.deadletterqueue.context.headers.enable": "true",
        }
        self.visit("Connectors")
        self.press("Create connector")
        self.fill("Configuration", json.dumps(config))
        self.change("Create the connector tracker")
        until("all records are dead letters", lambda: len(self.cluster.records("scans-dlq")) == 300)

        self.front_page()
        finding = self.page.locator(".finding", has_text="dead letters")
        expect(finding).to_contain_text("scans-dlq holds about 300")
        self.follow("Topic scans-dlq")
        self.fill("Where", "ROWVAL = 'parcel 7'")
        self.press("Search")
        expect(self.rows()).to_have_count(1)
        self.look("dead-letters")
        self.press("7")
        expect(self.page.get_by_role("dialog")).to_contain_text("tracker")
        self.look("dead-letter")
        self.press("Send again")
        expect(self.page.get_by_label("Topic", exact=True)).to_have_value("scans")
        self.fill("Value", '{"schema": null, "payload": "mended"}')
        self.change("value, changed", "send-again")
        until("the mended record is in the file", lambda: "mended" in file.read_text())

        # The task creates the new file when it has the new converter.
        file = file.with_name("scans.log")
        self.visit("Connectors", "tracker")
        self.press("Alter")
        shown = self.page.get_by_label("Configuration").input_value()
        self.fill("Configuration", shown.replace(JSON_CONVERTER, STRING_CONVERTER).replace("scans.txt", file.name))
        self.change(STRING_CONVERTER)
        until("the task has restarted", file.exists)

        self.visit("Topics", "scans-dlq")
        self.press("Send back")
        self.change("Send 300 dead letters", "send-back")
        until("the records are in the file", lambda: file.read_text().count("parcel") == 300)
        self.assertEqual([record["headers"] for record in self.cluster.records("scans")], [[{"key": "by", "value": "gate"}]] * 601)
        self.front_page()
        expect(finding).to_have_count(0)

    def test_a_failed_connector(self) -> None:
        self.cluster.milena("produce", "views", stdin="not JSON\n")
        file = self.cluster.lab.folder / "views.txt"
        config = {"connector.class": "FileStreamSink", "topics": "views", "file": str(file), "tasks.max": 1, "password": "hunter2"}
        self.visit("Connectors")
        self.press("Create connector")
        self.fill("Configuration", json.dumps({"name": "archive", "config": {**config, "value.converter": JSON_CONVERTER}}))
        self.change("Create the connector archive")
        expect(self.rows("archive")).to_contain_text("1 task failed")

        self.front_page()
        expect(self.page.locator(".finding", has_text="has failed")).to_have_count(1)
        self.look("problems")
        self.follow("Connector archive")
        expect(self.page.locator(".finding pre")).to_contain_text("JSON", ignore_case=True)
        self.look("connector")
        self.press("Alter")
        shown = self.page.get_by_label("Configuration").input_value()
        self.assertNotIn("hunter2", shown)
        self.fill("Configuration", shown.replace(JSON_CONVERTER, STRING_CONVERTER))
        self.change(STRING_CONVERTER, "alter-connector")
        until("the record is in the file", lambda: file.exists() and "not JSON" in file.read_text())

        status = self.page.locator("h1 + .status")
        expect(status).to_contain_text("Running")
        for order, state in (("Pause", "Paused"), ("Stop", "Stopped"), ("Resume", "Running")):
            self.press(order)
            self.confirm(state.upper())
            expect(status).to_contain_text(state)
        self.front_page()
        expect(self.page.locator(".finding", has_text="has failed")).to_have_count(0)

        self.visit("Connectors", "archive")
        self.press("Delete")
        self.confirm("Its offsets stay")
        expect(self.page.get_by_text("There are no connectors yet")).to_be_visible()

    def write_as(self, user: str, topic: str) -> int | None:
        """The code of the error, if there is one."""
        errors: list[Any] = []
        producer = Producer({**self.cluster.login(user), "log_level": 0})
        producer.produce(topic, "letter", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        return errors[0].code() if errors[0] else None

    def test_a_denied_user(self) -> None:
        self.cluster.milena("topic", "create", "eu-orders")
        self.cluster.milena("acl", "deny", "ann", "--topic", "eu-", "--prefixed", "-o", "write")
        self.assertEqual(self.write_as("ann", "eu-orders"), KafkaError.TOPIC_AUTHORIZATION_FAILED)

        self.visit("Access")
        self.page.get_by_role("tab", name="Why denied?").click()
        self.fill("User", "ann")
        self.fill("Name", "eu-orders")
        self.page.get_by_label("Operation").select_option("Write")
        self.press("Check")
        expect(self.page.locator(".finding")).to_contain_text("an ACL denies it")
        self.look("denied")
        self.press("Remove")
        self.confirm("eu-")
        self.press("Allow it")
        self.confirm("eu-orders")
        expect(self.page.locator(".finding.good")).to_contain_text("User:ann may Write")
        until("the user may write", lambda: self.write_as("ann", "eu-orders") is None)

    def test_a_refused_schema(self) -> None:
        def schema(*more: dict[str, str]) -> str:
            return json.dumps({"type": "record", "name": "Customer", "fields": [{"name": "name", "type": "string"}, *more]})

        self.visit("Schemas")
        self.press("Register schema")
        self.fill("Subject", "customers-value")
        self.fill("Schema", schema())
        self.change("first version")

        self.press("New version")
        self.fill("Schema", schema({"name": "city", "type": "string"}))
        self.press("Preview")
        expect(self.page.locator(".outcome .bad")).to_contain_text("default")
        self.look("refused-schema")
        self.fill("Schema", schema({"name": "city", "type": "string", "default": ""}))
        self.change("passes the check", "schema")
        expect(self.page.locator("h1 + .status")).to_contain_text("2 versions")

    def test_a_new_user_gets_acls_and_a_quota(self) -> None:
        self.cluster.milena("topic", "create", "us-orders")
        self.visit("Access")
        self.press("Add ACL")
        self.fill("User", "bo")
        self.fill("Name", "us-")
        for label in ("The name is a prefix", "Write", "DescribeConfigs"):
            self.page.get_by_label(label, exact=True).check()
        self.change("Prefixed", "add-acl")
        expect(self.rows("User:bo")).to_have_count(2)
        self.look("acls")

        self.press("Create user")
        self.fill("Name", "bo")
        for label in ("Password", "The same again"):
            self.fill(label, password_of("bo"))
        self.change("SCRAM-SHA-512")
        until("the user may write", lambda: self.write_as("bo", "us-orders") is None)
        self.rows("bo").get_by_role("button", name="Delete").click()
        self.confirm("Delete the user bo")
        expect(self.rows()).to_have_count(2)

        self.press("Set quota")
        self.fill("User", "<default>")
        self.fill("Limit on each broker", "1048576")
        self.change("default user")
        expect(self.rows("default user")).to_contain_text("1 MiB")
        self.look("quotas")
        self.press("Remove")
        self.confirm("1048576")
        expect(self.page.get_by_text("There are no quotas")).to_be_visible()

    def test_records_a_group_and_a_topic_are_deleted(self) -> None:
        self.cluster.milena("produce", "drafts", stdin="a\nb\n")
        self.cluster.milena("group", "reset", "editors", "--topic", "drafts", "--to", "latest", "--execute")
        self.visit("Groups", "editors")
        self.press("Delete")
        self.change("drafts-0")
        self.assertNotIn("editors", self.cluster.milena("group", "list"))

        self.visit("Topics", "drafts")
        self.press("Delete records")
        self.press("Preview")
        self.fill("To confirm, type drafts", "draft")
        self.press("Apply")
        expect(self.page.locator("dialog input:invalid")).to_be_focused()
        self.fill("To confirm, type drafts", "drafts")
        self.confirm("2 records", "delete-records")
        self.assertEqual(self.cluster.records("drafts"), [])

        self.press("Delete topic")
        self.fill("To confirm, type drafts", "drafts")
        self.confirm("no records")
        until("the topic is gone", lambda: "drafts" not in self.cluster.milena("topic", "list"))


class AtTwoSites(Incident):
    source: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        lab = cls.enterClassContext(Lab())
        tiering = {
            "milena.remote.storage.url": f"file://{lab.folder}/store",
            "remote.log.manager.task.interval.ms": 500,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
            "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
        }
        cls.cluster = Cluster(lab, services=("console",), settings=tiering)
        cls.source = Cluster(cls.enterClassContext(Lab()), cluster_id="dGhlLW90aGVyLXNpdGUtMQ")
        cls.browser = Browser(lab)

    def row_in(self, section: str) -> Any:
        return self.page.locator("section", has=self.page.get_by_role("heading", name=section)).locator("tbody td")

    def test_the_front_page_has_the_copies_of_records(self) -> None:
        self.cluster.milena("topic", "create", "history", "--set=remote.storage.enable=true", "--set=local.retention.ms=1")
        self.cluster.milena("produce", "history", stdin="a\nb\nc\n")
        self.cluster.milena("backup", "run", "--to", str(self.cluster.lab.folder / "saved"), "--once")
        self.source.milena("produce", "orders", stdin="".join(f"{os.urandom(500).hex()}\n" for _ in range(5_000)))
        self.cluster.milena("mirror", "create", "east", "--from", self.source.bootstrap, "--topics", "orders", "--throttle", "10000")

        self.front_page()
        expect(self.row_in("Tiered storage")).to_have_text(["history", "3", "0"])
        expect(self.row_in("Mirrors")).to_contain_text(["east", self.source.bootstrap, "Following", "1", ","])
        expect(self.row_in("Backups")).to_contain_text(["saved", "On time", "once"])
        self.look("copies")

        self.cluster.milena("mirror", "pause", "east")
        self.front_page()
        expect(self.page.locator(".finding")).to_contain_text(["Mirror east is paused"])

    def test_one_console_shows_both_below_a_base_path(self) -> None:
        lab = self.cluster.lab
        environment = {**os.environ, "XDG_CONFIG_HOME": str(lab.folder)}
        for name, cluster in (("west", self.cluster), ("east", self.source)):
            run([programs.milena(), "profile", "create", name, "-b", cluster.bootstrap], env=environment)
        address = f"127.0.0.1:{free_port()}"
        options = ["--cluster=west,east", "--allow-changes", "--set=milena.console.base.path=/kafka", "--listen", address]
        Process(lab, "console", [programs.milena(), "console", *options], env=environment).until_printed("console at")

        self.page = self.browser.open(f"http://{address}")
        self.addCleanup(self.page.close)
        self.page.goto("/kafka")
        expect(self.page.locator(".title")).to_contain_text(self.cluster.cluster_id)
        self.page.get_by_role("combobox", name="Cluster").select_option("east")
        expect(self.page.locator(".title")).to_contain_text(self.source.cluster_id)
        self.look("clusters")

        self.visit("Topics")
        self.press("Create topic")
        expect(self.page.locator("#dialog-title")).to_contain_text("east")
        self.fill("Name", "eastern")
        self.change("eastern")
        until("the topic exists", lambda: "eastern" in self.source.milena("topic", "list"))
