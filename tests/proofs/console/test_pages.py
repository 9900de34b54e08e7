"""Clicks through the console as a user would, against real nodes.

With ASSETS=src/console/console/assets, the browser reads the pages from there, without a build.
"""

import http.server
import json
import re
import threading
import unittest
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from harness.browser import PHONE, Browser, expect
from harness.cluster import ALL_SERVICES, Cluster
from harness.lab import Lab, Process, free_port
from harness.waiting import until

from proofs.console.many_topics import create_topics
from proofs.console.shop import CONNECTOR_PASSWORD, Shop

# If a page took this for markup, it would have an element with the id `injected`.
MARKUP = "<img id=injected src=x onerror=alert(1)>\"'&amp; #?%2F+/.."

PAGES = [
    "cluster",
    "broker?name=1",
    "topics",
    "topic?name=orders",
    "topic?name=orders&tab=Partitions",
    "topic?name=orders&tab=Groups",
    "topic?name=orders&tab=Settings",
    "groups",
    "group?name=shipping",
    "transactions",
    "transaction?name=checkout-1",
    "schemas",
    "schema?name=customers-value",
    "connectors",
    "connector?name=views-archive",
    "sql",
    "access",
]


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()


class ConsoleTest(unittest.TestCase):
    cluster: Cluster
    browser: Browser

    @classmethod
    def start(cls, nodes: int, services: tuple[str, ...] = ALL_SERVICES) -> None:
        lab = cls.enterClassContext(Lab())
        cls.cluster = Cluster(lab, nodes, services)
        cls.browser = Browser(lab)

    def setUp(self) -> None:
        self.browser.problems.clear()
        self.open(self.cluster.url("console"))

    def tearDown(self) -> None:
        self.assertEqual(self.browser.problems, [])
        self.assertEqual(self.page.locator("#injected").count(), 0)

    def open(self, console: str, **options: Any) -> None:
        self.page = self.browser.open(console, **options)
        self.addCleanup(self.page.close)
        self.page.goto("/")

    def start_console(self, name: str, *options: str) -> tuple[Process, str]:
        """Runs `milena console`, by default read-only and without companions. Also returns its URL."""
        address = f"127.0.0.1:{free_port()}"
        process = self.cluster.start(name, "console", "--listen", address, *options)
        self.addCleanup(process.kill)
        process.until_printed("milena: console at")
        return process, f"http://{address}"

    def visit(self, *links: str) -> None:
        for name in links:
            self.page.get_by_role("link", name=name, exact=True).first.click()
            expect(self.page.locator("h1")).to_have_text(name)

    def press(self, button: str) -> None:
        self.page.get_by_role("button", name=button, exact=True).last.click()

    def rows(self, text: str = "") -> Any:
        return self.page.locator("main tbody tr", has_text=text)

    def search(self, text: str, place: str = "Anywhere") -> None:
        self.page.get_by_role("searchbox").fill(text)
        self.page.get_by_role("combobox", name="In", exact=True).select_option(label=place)
        self.press("Search")

    def apply(self, previewed: str) -> None:
        self.press("Preview")
        expect(self.page.locator(".outcome")).to_contain_text(previewed)
        self.press("Apply")
        expect(self.page.locator("#toast")).to_contain_text("Done")

    def expect_no_sideways_scrolling(self) -> None:
        self.assertEqual(self.page.evaluate("document.documentElement.scrollWidth - innerWidth"), 0, self.page.url)


class InTheShop(ConsoleTest):
    shop: Shop

    @classmethod
    def setUpClass(cls) -> None:
        cls.start(nodes=3)
        cls.shop = Shop(cls.cluster)

    def test_the_cluster_has_brokers_and_plots(self) -> None:
        expect(self.rows("Serving")).to_have_count(3)
        expect(self.page.locator(".plot .line")).to_have_count(2)
        self.page.locator(".plot").first.hover()
        expect(self.page.locator(".reading small")).to_have_text(re.compile(r"\d\d:\d\d:\d\d"))

        self.visit("Broker 2")
        expect(self.rows("Online")).to_contain_text("node2")
        self.page.get_by_label("Filter settings").fill("node.id")
        expect(self.rows("node.id")).to_contain_text("2")

    def test_a_record_is_found_by_its_key(self) -> None:
        self.visit("Topics", "orders")
        self.search("order-000042")
        expect(self.page.get_by_role("status").first).to_contain_text("reached the end")
        expect(self.rows()).to_have_count(1)

        self.page.reload()
        self.rows("order-000042").click()
        expect(self.page.get_by_role("dialog")).to_contain_text('{\n  "id": 42,')
        expect(self.page.get_by_role("dialog")).to_contain_text("source")

    def test_a_whole_key_leaves_out_longer_ones(self) -> None:
        self.cluster.milena("produce", "numbered", "-k", ":", stdin="7:short\n77:long\n")
        self.page.goto("#/topic?name=numbered")
        self.search("7", "Whole key")
        expect(self.page.get_by_role("status").first).to_contain_text("1 found in 2 records")
        expect(self.page.locator("td.main")).to_have_text(["short"])

    def test_records_are_found_by_value_header_offset_and_time(self) -> None:
        self.visit("Topics", "orders")
        self.search('"id": 77,', "Value")
        expect(self.rows()).to_have_text([re.compile("order-000077")])
        self.search("source=web", "Key")
        expect(self.page.get_by_text("No record contains")).to_be_visible()
        self.search("source=web", "Header")
        expect(self.rows().nth(49)).to_be_visible()
        self.press("Search further")
        expect(self.rows().nth(99)).to_be_visible()

        self.page.get_by_label("From").select_option("offset")
        self.page.get_by_role("spinbutton", name="Offset").fill("17")
        self.page.get_by_role("spinbutton", name="Partition").fill("2")
        self.search("")
        expect(self.page.locator("td.offset").first).to_have_text("17")

        self.page.get_by_label("From").select_option("time")
        self.search("")
        expect(self.page.locator("td.offset").first).to_have_text("0")

    def test_the_tail_shows_new_records_and_a_download_has_them(self) -> None:
        self.cluster.milena("topic", "create", "letters")
        self.cluster.milena("produce", "letters", stdin="old\n")
        self.page.goto("#/topic?name=letters")
        expect(self.rows("old")).to_have_count(1)

        self.press("Live")
        expect(self.page.get_by_text("Live · 0 records")).to_be_visible()
        self.cluster.milena("produce", "letters", stdin="first\nsecond\n")
        expect(self.page.locator("td.main")).to_have_text(["second", "first"])
        self.press("Live")
        expect(self.page.get_by_text("Stopped · 2 records")).to_be_visible()

        with self.page.expect_download() as download:
            self.page.get_by_role("link", name="Download").click()
        lines = Path(download.value.path()).read_text().splitlines()
        self.assertEqual({json.loads(line)["value"] for line in lines}, {"old", "first", "second"})

    def test_the_tail_of_a_fast_topic_skips_to_the_newest_records(self) -> None:
        self.cluster.milena("topic", "create", "flood")
        self.page.goto("#/topic?name=flood")
        self.press("Live")
        expect(self.page.get_by_text("Live · 0 records")).to_be_visible()

        self.cluster.milena("produce", "flood", stdin="".join(f"{number}\n" for number in range(100_000)))
        expect(self.page.locator("td.main").first).to_have_text("99999")
        expect(self.rows()).to_have_count(500)

    def test_a_search_is_cancelled_and_goes_on(self) -> None:
        self.visit("Topics", "orders")
        expect(self.rows().first).to_be_visible()

        # The first request is held back until the search is cancelled.
        held: list[Any] = []
        self.page.route("**/api/records?*", lambda route: held.append(route), times=1)
        self.search("order-000007")
        self.press("Cancel")
        expect(self.page.get_by_text("Nothing found so far")).to_be_visible()
        for route in held:
            route.abort()
        self.press("Search further")
        expect(self.rows("order-000007")).to_have_count(1)

    def test_records_are_decoded_and_schemas_compared(self) -> None:
        self.visit("Topics", "customers")
        expect(self.rows("felice")).to_contain_text("Berlin")

        self.visit("Schemas", "customers-value")
        expect(self.page.locator("del", has_text='"int"')).to_have_count(1)
        expect(self.page.locator("ins", has_text='"city"')).to_have_count(1)
        self.page.get_by_label("Show").select_option("1")
        expect(self.page.locator(".listing")).not_to_contain_text("city")

    def test_a_setting_of_a_topic_is_found(self) -> None:
        self.visit("Topics", "orders")
        self.page.get_by_role("tab", name="Settings").click()
        expect(self.rows().first).to_contain_text("retention.ms259200000 3 d")

    def test_the_lagging_group_comes_first(self) -> None:
        self.visit("Groups")
        expect(self.rows().first).to_contain_text("billing")
        self.visit("billing")
        expect(self.page.locator(".finding").first).to_contain_text("member")
        expect(self.page.locator(".plot .line")).to_have_count(1)
        expect(self.rows("orders")).to_have_count(6)

    def test_the_reason_of_a_rebalance_is_found(self) -> None:
        self.visit("Groups", "shipping")
        expect(self.page.locator("h1 + .status")).to_contain_text("Stable")

        left = threading.Event()
        self.addCleanup(left.set)
        self.shop.in_background(self.shop.consume, "shipping", "warehouse-north", left)
        self.page.locator("summary").click()
        expect(self.page.locator(".history")).to_contain_text("warehouse-north")

    def test_share_and_streams_groups_have_members_and_lags(self) -> None:
        self.cluster.milena("produce", "jobs", stdin="1\n2\n")
        self.cluster.milena("group", "alter", "workers", "--set", "share.auto.offset.reset=earliest")
        for worker in ("worker1", "worker2"):
            process = self.cluster.start(worker, "consume", "jobs", "--group", "workers", "--share")
            self.addCleanup(process.kill)
        self.visit("Groups", "workers")
        expect(self.page.locator("h1 + .status")).to_contain_text("Share group")
        expect(self.rows("jobs").locator("td")).to_have_text(["jobs", "0", re.compile("and 1 more"), "2", "2", "0", ""])

        for statement in (
            "CREATE STREAM paid (amount DOUBLE) WITH (kafka_topic='payments', value_format='JSON');",
            "CREATE STREAM large AS SELECT * FROM paid WHERE amount > 10;",
        ):
            self.assertTrue(self.page.request.post("api/sql", data={"statement": statement}).ok)
        self.visit("Groups")
        self.rows("CSAS_LARGE").click()
        expect(self.page.locator("h1 + .status")).to_contain_text("Streams group")
        expect(self.rows("payments").filter(has_text="milena-sql")).to_have_count(3)

    def test_an_open_transaction_is_shown(self) -> None:
        self.shop.open_transaction("aborted", "payments").abort_transaction()
        self.visit("Transactions")
        expect(self.rows().first).to_contain_text("checkout-1")
        self.visit("checkout-1")
        expect(self.page.locator("h1 + .status")).to_have_text("Ongoing")
        self.visit("payments")

    def test_a_failing_connector_is_found_and_restarted(self) -> None:
        self.visit("Connectors")
        expect(self.rows("orders-archive")).to_contain_text("Running")
        expect(self.rows("views-archive")).to_contain_text("1 task failed")
        expect(self.rows().first).to_contain_text("1 task failed")

        self.visit("views-archive")
        expect(self.page.locator(".finding pre")).to_contain_text(re.compile("json", re.IGNORECASE))
        # A warning of the task names this setting too.
        setting = self.rows().filter(has=self.page.get_by_role("cell", name="archive.password", exact=True))
        expect(setting).to_contain_text("hidden")
        self.assertNotIn(CONNECTOR_PASSWORD, self.page.content())

        self.press("Restart")
        self.press("Apply")
        expect(self.page.locator("#toast")).to_contain_text("views-archive")

    def test_an_error_that_quotes_a_password_is_shown_without_it(self) -> None:
        # The error of a converter names the topic.
        self.cluster.milena("produce", CONNECTOR_PASSWORD, stdin="not JSON\n")
        self.shop.add_file_sink("quoting", CONNECTOR_PASSWORD, "org.apache.kafka.connect.json.JsonConverter")
        self.visit("Connectors", "quoting")
        expect(self.page.locator(".finding pre")).to_contain_text("of [hidden]-0")

    def test_sql_has_results_plots_and_errors(self) -> None:
        self.visit("SQL")
        editor = self.page.get_by_label("Statement")
        editor.fill("SELECT city, COUNT(*) AS n FROM orders GROUP BY city;")
        editor.press("Control+Enter")
        expect(self.rows()).to_have_count(5)
        expect(self.page.locator(".bars .meter")).to_have_count(5)

        editor.fill("SELECT id, amount FROM orders LIMIT 30;")
        self.press("Run")
        expect(self.page.locator(".plot .line")).to_have_count(1)

        editor.fill("SELECT * FROM nowhere;")
        self.press("Run")
        expect(self.page.locator(".notice.bad")).to_contain_text(re.compile("nowhere", re.IGNORECASE))

        editor.fill("SELECT properties->`archive.password` FROM `connect-configs`;")
        self.press("Run")
        expect(self.page.locator(".notice.bad")).to_contain_text("passwords of connectors")

        declare = "CREATE STREAM stored (properties MAP<STRING, STRING>) WITH (kafka_topic='connect-configs', value_format='JSON');"
        self.assertTrue(self.page.request.post(f"{self.cluster.url('sql')}/ksql", data={"ksql": declare}).ok)
        refused = self.page.request.post("api/sql", data={"statement": "SELECT properties['archive.password'] FROM stored;"})
        self.assertIn("passwords of connectors", refused.json()["error"])

        editor.fill("CREATE STREAM sales (id INT) WITH (kafka_topic='orders', value_format='JSON');")
        self.press("Run")
        expect(self.page.get_by_role("dialog")).to_contain_text("CREATE STREAM")
        self.press("Run")
        expect(self.page.locator(".notice.good")).to_be_visible()
        self.press("SHOW STREAMS;")
        expect(self.rows("SALES")).to_have_count(1)

    def test_a_topic_is_created_altered_and_written_to(self) -> None:
        self.visit("Topics")
        self.press("Create topic")
        self.page.get_by_label("Name").fill("no spaces")
        self.press("Preview")
        expect(self.page.locator(".outcome .bad")).to_be_visible()

        self.page.get_by_label("Name").fill("parcel")
        self.press("Preview")
        expect(self.page.get_by_role("button", name="Apply")).to_be_visible()
        self.assertNotIn("parcel", self.cluster.milena("topic", "list"))

        # An edit withdraws the preview.
        self.page.get_by_label("Name").fill("parcels")
        self.page.get_by_label("Settings").fill("retention.ms=7200000")
        self.apply("parcels")
        expect(self.page.locator("h1")).to_have_text("parcels")

        self.press("Alter")
        self.page.get_by_role("dialog").get_by_label("Partitions").fill("4")
        self.page.get_by_role("dialog").get_by_label("Settings").fill("max.message.bytes=4096")
        self.apply("7200000")
        expect(self.page.locator("h1 + .status")).to_contain_text("4 partitions")
        described = self.cluster.milena("topic", "settings", "parcels")
        self.assertIn("4096", described)
        self.assertNotIn("7200000", described)

        self.press("Produce")
        self.page.get_by_role("textbox", name="Key").fill("ottla")
        self.page.get_by_role("textbox", name="Value").fill("books")
        self.page.get_by_role("textbox", name="Headers").fill("by=post")
        self.apply("ottla")
        expect(self.rows("ottla")).to_contain_text("books")
        consumed = self.cluster.milena("consume", "parcels", "--from", "beginning", "--exit", "--format", "%k %v %h")
        self.assertEqual(consumed, "ottla books by=post")

    def test_a_group_is_reset(self) -> None:
        self.shop.add_stopped_group("audit", "orders", partitions=2)
        self.visit("Groups", "audit")
        self.press("Reset offsets")
        self.page.get_by_role("combobox", name="To", exact=True).select_option("offset")
        self.page.get_by_role("spinbutton", name="Offset").fill("123")
        self.apply("123")
        expect(self.page.get_by_role("cell", name="123", exact=True).nth(1)).to_be_visible()

    def test_a_console_with_its_defaults_changes_nothing(self) -> None:
        reader, console = self.start_console("reader")
        self.open(console)
        expect(self.page.locator("#session")).to_contain_text("Read-only")
        self.visit("Topics")
        self.press("Create topic")
        expect(self.page.get_by_role("dialog")).to_contain_text("--allow-changes")
        self.page.keyboard.press("Escape")
        self.visit("Schemas")
        expect(self.page.locator("main")).to_contain_text("no Schema Registry")

        self.visit("Topics")
        reader.kill()
        expect(self.page.get_by_role("alert")).to_contain_text("out of date")
        expect(self.rows("orders")).to_have_count(1)

    def test_a_user_logs_in(self) -> None:
        _, console = self.start_console("guarded", "--set", "milena.http.users=ottla:secret")
        self.assertEqual(self.page.request.get(f"{console}/api/topics").status, 401)

        self.open(console, http_credentials={"username": "ottla", "password": "secret"})
        expect(self.page.locator("#session")).to_contain_text("ottla")
        self.visit("Topics", "orders")

    def test_a_page_of_another_site_reads_and_changes_nothing(self) -> None:
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage))
        threading.Thread(target=site.serve_forever).start()
        self.addCleanup(site.shutdown)
        page = self.browser.chromium.new_page()
        self.addCleanup(page.close)
        page.goto(f"http://127.0.0.1:{site.server_port}")

        def is_readable(route: str, **options: Any) -> bool:
            script = "([url, options]) => fetch(url, options).then((answer) => answer.ok, () => false)"
            return bool(page.evaluate(script, [f"{self.cluster.url('console')}/api/{route}", options]))

        self.assertFalse(is_readable("topics"))
        for mode in ("cors", "no-cors"):
            create = {"method": "POST", "headers": {"Content-Type": "application/json"}, "body": '{"name": "foreign"}'}
            self.assertFalse(is_readable("changes/create-topic?apply=true", mode=mode, **create))
        self.assertNotIn("foreign", self.cluster.milena("topic", "list"))

    def test_the_keyboard_alone_opens_a_record(self) -> None:
        keyboard = self.page.keyboard
        expect(self.page.locator("h1")).to_be_focused()
        keyboard.press("2")
        expect(self.page.locator("h1")).to_have_text("Topics")
        keyboard.type("/custom")
        expect(self.rows()).to_have_count(1)
        for key in ("Escape", "j", "Enter"):
            keyboard.press(key)

        expect(self.rows("felice")).to_be_visible()
        keyboard.press("j")
        keyboard.press("Enter")
        expect(self.page.get_by_role("dialog")).to_contain_text("Felice")
        keyboard.press("Escape")
        expect(self.page.locator("td.offset button")).to_be_focused()

        self.page.go_back()
        expect(self.page.get_by_role("searchbox", name="Filter topics")).to_have_value("custom")

    def test_every_page_fits_a_phone(self) -> None:
        self.open(self.cluster.url("console"), size=PHONE, scheme="dark")
        for address in PAGES:
            self.page.goto("about:blank")
            self.page.goto(f"#/{address}")
            expect(self.page.locator("h1")).to_be_visible()
            expect(self.page.locator(".loading, .busy")).to_have_count(0)
            expect(self.page.locator(".failed")).to_have_count(0)
            self.expect_no_sideways_scrolling()

    def test_what_does_not_exist_is_said_in_a_sentence(self) -> None:
        for route in ("topic", "group", "transaction", "schema", "connector"):
            self.page.goto(f"#/{route}?name=no-{route}")
            expect(self.page.locator(".failed")).to_contain_text(f"no-{route}")
        self.page.goto("#/constructor")
        expect(self.page.locator(".failed")).to_contain_text("no page")

    def test_markup_in_names_is_text(self) -> None:
        left = threading.Event()
        self.addCleanup(left.set)
        self.shop.in_background(self.shop.consume, MARKUP, MARKUP, left)
        self.visit("Groups", MARKUP)
        expect(self.page.get_by_role("cell", name=MARKUP, exact=True).first).to_be_visible()
        expect(self.page.locator(".history")).to_contain_text("<img id=injected")

        self.shop.open_transaction(MARKUP, "payments").abort_transaction()
        self.visit("Transactions", MARKUP)

        self.shop.register(MARKUP, [{"name": "a", "type": "int", "doc": "<img id=injected>"}])
        self.visit("Schemas", MARKUP)
        expect(self.page.locator(".listing")).to_contain_text("<img id=injected>")

        self.shop.add_file_sink(MARKUP, "payments", "org.apache.kafka.connect.storage.StringConverter")
        self.visit("Connectors", MARKUP)

    def test_odd_and_huge_records_are_text(self) -> None:
        topic = "odd-" + "o" * 245
        self.cluster.milena("topic", "create", topic)
        producer = self.shop.producer
        producer.produce(topic, MARKUP, MARKUP, headers={MARKUP: MARKUP})
        producer.produce(topic, json.dumps({MARKUP: 9007199254740993}), "large-number")
        producer.produce(topic, "x" * 900_000, "huge")
        producer.produce(topic, "[" * 100_000 + "]" * 100_000, "deep")
        producer.produce(topic, b"\xff\xfe\x00", "binary", headers=[(str(number), None) for number in range(5000)])
        producer.produce(topic, "abc\u202edef", "reversed")
        producer.produce(topic, None, "tombstone")
        producer.flush()

        self.visit("Topics", topic)
        expect(self.rows()).to_have_count(7)
        self.expect_no_sideways_scrolling()
        expected = {
            "large-number": "9007199254740993",
            "huge": "only the start",
            "deep": "[" * 10_000,
            "binary": "4,800 more",
            "reversed": "abc\\u202edef",
            "tombstone": "null",
            MARKUP: MARKUP,
        }
        for key, text in expected.items():
            self.page.locator("td.record-key", has_text=key).click()
            expect(self.page.get_by_role("dialog")).to_contain_text(text)
            self.assertEqual(self.page.locator("#injected").count(), 0)
            self.page.keyboard.press("Escape")

        self.search("<img id=injected", "Key")
        expect(self.rows().locator("mark").first).to_have_text("<img id=injected")


class WithoutANode(ConsoleTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start(nodes=3, services=("console",))

    def test_the_pages_lead_to_the_cause(self) -> None:
        self.cluster.milena("topic", "create", "orders", "--partitions", "3")
        expect(self.rows("orders")).to_contain_text("Healthy")
        expect(self.rows("Broker 3").locator("td").last).to_have_text(re.compile("B$"))

        self.cluster.nodes[3].kill()
        expect(self.rows("Broker 3")).to_contain_text("Fenced")
        expect(self.rows("orders")).to_contain_text("3 under-replicated")

        self.visit("orders")
        expect(self.page.locator(".finding").first).to_contain_text(re.compile("broker 3", re.IGNORECASE))
        self.page.get_by_role("tab", name="Partitions").click()
        self.page.get_by_role("link", name="3 out of sync").first.click()
        expect(self.page.locator("h1")).to_have_text("Broker 3")
        expect(self.page.locator(".finding").first).to_contain_text("fenced")
        expect(self.page.get_by_text("A fenced broker does not tell its settings.")).to_be_visible()
        expect(self.page.locator(".reading small").last).to_be_visible()


class WithManyTopics(ConsoleTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start(nodes=1, services=("console",))
        create_topics(cls.cluster)
        admin = AdminClient({"bootstrap.servers": cls.cluster.bootstrap})
        admin.create_topics([NewTopic("wide", 1500)], request_timeout=300)["wide"].result()
        until("the node has all topics", lambda: "wide" in cls.cluster.milena("topic", "list"))

    def test_a_list_holds_one_page_of_rows(self) -> None:
        self.visit("Topics")
        expect(self.page.locator(".pager")).to_contain_text("1–100 of 10,001")
        self.press("Next")
        expect(self.rows().first).to_contain_text("topic-00100")
        expect(self.rows()).to_have_count(100)

        self.page.get_by_role("searchbox").fill("09999")
        expect(self.rows()).to_have_text([re.compile("topic-09999")])
        self.page.get_by_role("searchbox").fill("")
        self.press("Partitions")
        expect(self.rows().first).to_contain_text("wide")

    def test_a_wide_topic_is_read_one_partition_at_a_time(self) -> None:
        self.cluster.milena("produce", "wide", "--partition", "0", stdin="hello\n")
        self.page.goto("#/topic?name=wide")
        expect(self.rows("hello")).to_have_count(1)
        self.page.get_by_role("tab", name="Partitions").click()
        expect(self.page.locator(".pager")).to_contain_text("1–100 of 1,500")
