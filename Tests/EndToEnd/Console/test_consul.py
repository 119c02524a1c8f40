"""The page of Consul's keys."""
import contextlib
import http.client

from browser import BrowserTest
from launcher import LOOPBACK, ask, free_port


class ConsulTests(BrowserTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.port = free_port()
        cls.member = cls.start_cluster('a', flags=['--consul-listen', f'{LOOPBACK}:{cls.port}'])

    def put(self, target: str, value: bytes = b'') -> object:
        with contextlib.closing(http.client.HTTPConnection(LOOPBACK, self.port)) as connection:
            reply = ask(connection, 'PUT', f'/v1/{target}', value)
        self.assertEqual(reply.status, 200, reply.body)
        return reply.body

    def test_keys_are_listed_searched_and_shown_as_text(self) -> None:
        self.open('consul', 'No keys here')
        session = self.put('session/create', b'{"TTL": "600s"}')
        assert isinstance(session, dict)
        self.put('kv/a%26b/%3Cb%3E+?flags=18446744073709551615', b'<i>slanted</i>')
        self.put(f'kv/leader?acquire={session["ID"]}')
        for number in range(120):
            self.put(f'kv/z/{number:03}')
        self.see('a&b/<b>+', '18446744073709551615', 'locked', 'z/097')
        self.click('Next')
        self.see('z/119')
        self.open('consul?prefix=a%26', 'a&b/<b>+')
        self.assertNotIn('leader', self.text('table'))
        self.click('View')
        self.see('<i>slanted</i>', '18446744073709551615', within='dialog')
        self.submit('Close')
        self.check_layout('consul')
