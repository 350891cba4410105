"""The console's page of the load, while a quota throttles a client whose id is markup."""
import confluent_kafka
from console_page import card, go, pictures, shows
from node_access import HTTP, browser, millrace
from playwright.sync_api import expect
from servers import Servers

CLIENT_ID = "<img src=x onerror=alert(1)>"
RECORDS = 5000


def load(servers: Servers) -> str:
    at = servers.broker(settings={"millrace.http.listener": HTTP}).bootstrap
    millrace(at, "topic create orders -p 3")
    millrace(at, "quota set --default-client producer_byte_rate=10000")
    with browser() as page:
        go(page, "Load")
        expect(page.locator("h2 .badge")).to_have_text("no limit")
        producer = confluent_kafka.Producer({"bootstrap.servers": at, "client.id": CLIENT_ID, "batch.size": 16384, "log_level": 0})
        for _ in range(RECORDS):
            producer.produce("orders", b"x" * 1000, partition=1)
        shows(page, f'A quota throttles client "{CLIENT_ID}"')
        expect(card(page, "Busiest clients").locator("td").first).to_have_text(CLIENT_ID)
        expect(card(page, "Busiest partitions").locator("tbody tr").first).to_contain_text("orders1")
        expect(page.locator("main img")).to_have_count(0)
        pictures(servers.directory, page, "load")
        producer.purge()
    return "the page names the limit, the partition and the client, as text"
