"""The console's view of health checks."""
import socket
from typing import Any

from browser import BrowserTest

MARKUP = '<img src=x onerror="document.title=1">'


class HealthTests(BrowserTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start_cluster('a')

    def add(self, path: str, *checks: dict[str, Any], lease: str = 'none') -> None:
        self.member.call('PUT', f'/v1/services/{path}',
                         {'lease': lease, 'address': '192.0.2.1', 'port': 5432, 'checks': checks})

    def test_a_failing_instance_shows_its_reason_as_text_and_can_be_drained_and_removed(self) -> None:
        self.add('db/db-1', {'name': 'disk', 'report': True, 'status': 'passing'}, lease=self.member.lease())
        self.add('db/db-2', {'name': 'disk', 'report': True, 'status': 'passing'})
        self.open('services', '2 active')
        self.member.call('PUT', '/v1/services/db/db-2/checks/disk', {'status': 'failing', 'reason': MARKUP + '\u202e'})
        self.see('1 active', '1 unhealthy')
        self.click('db')
        self.see('unhealthy', 'permanent', f'failing disk: {MARKUP}U+202E', within='table')
        self.see('Recent changes', 'registered', f'failing disk: {MARKUP}U+202E', within='.card + .card')
        self.assertEqual(self.browser.find_elements('css selector', 'main img'), [])
        self.assertEqual(self.text().count('Remove'), 1, 'a leased instance cannot be removed')
        self.check_layout('service-health')
        self.click('Drain')
        self.submit('Drain')
        self.see('draining', 'Resume', within='table')
        self.click('Remove')
        self.submit('Remove')
        self.see('removed', within='.card + .card')
        self.assertEqual([one['id'] for one in self.member.get('/v1/services/db?all')['instances']], ['db-1'])

    def test_a_service_in_panic_says_so(self) -> None:
        # A listener whose queue is full neither accepts nor refuses further connections. Two silent hosts look like a
        # partition.
        for number in (1, 2):
            listener = self.enterContext(socket.create_server((f'127.0.0.{number}', 0), backlog=0))
            self.enterContext(socket.create_connection(listener.getsockname()))
            target = f'127.0.0.{number}:{listener.getsockname()[1]}'
            self.add(f'cache/cache-{number}',
                     {'name': 'port', 'tcp': target, 'status': 'passing', 'interval': '1s', 'timeout': '1s'})
        self.open('services/cache', 'This service is in panic', 'unreachable port', target)
        self.check_layout('service-panic')
        self.open('services', 'Services', 'panic')

    def test_a_machine_is_shown_alive_and_then_silent(self) -> None:
        self.member.call('PUT', '/v1/machines/box-1?address=192.0.2.7&ttl_ms=60000')
        self.member.call('PUT', '/v1/machines/box-2?address=192.0.2.8&ttl_ms=1000')
        self.open('services', 'Machines', 'box-1', '192.0.2.7', 'alive')
        self.see('silent')
        self.check_layout('machines')
