"""The console against a cluster of three members."""
import http.server
import re
import subprocess
import threading
import time
from urllib.parse import quote

from selenium.webdriver import Keys

from browser import BrowserTest
from launcher import ENVIRONMENT, until

MARKUP = '<img src=x onerror="document.title=1">'


class ConsoleTests(BrowserTest):
    @classmethod
    def setUpClass(cls):
        cls.start_cluster('abc')
        cls.call, cls.put = cls.member.call, cls.member.put

    def test_a_node_is_found_and_changed_with_the_keyboard_alone(self):
        self.put('/shop/eu/colour', 'blue')
        self.open('cluster', 'Members')
        self.press('2')
        self.see('shop')
        self.check_layout('tree')
        self.press('/', 'COLO', Keys.ENTER)
        self.see('1 found')
        self.check_layout('search')
        self.press('j', Keys.ENTER)
        self.see('blue', within='pre')
        self.press('e', Keys.END, 'ish', Keys.TAB, Keys.TAB, Keys.TAB, Keys.ENTER)
        self.see('blueish', within='pre')
        self.assertEqual(self.member.value('/shop/eu/colour'), b'blueish')

    def test_a_node_is_created_and_deleted(self):
        self.open('tree', 'Children')
        self.click('New node')
        self.fill('dialog input', '/../cluster/settings')
        self.click('Create')
        self.see('invalid_path', within='dialog')
        self.fill('dialog input', '/new/a b+%?#')
        self.fill('textarea', 'fresh')
        self.submit('Create')
        self.see('fresh', within='pre')
        self.assertEqual(self.member.value(quote('/new/a b+%?#')), b'fresh')
        self.click('new')
        self.see('No value')
        self.click('Delete')
        self.find('[type=checkbox]').click()
        self.submit('Delete')
        self.assertEqual(self.member.ask('GET', '/v1/kv/new').status, 404)

    def test_a_change_by_another_client_appears_within_a_second(self):
        self.put('/live', 'start')
        self.open('tree/live', 'start')
        # Polling would hide a broken watch.
        until(lambda: re.search(rb'\nconcord_watches [1-9]', self.call('GET', '/metrics')), 'the console watches')
        delays = []
        for index in range(6):
            self.members['b'].call('PUT', f'/v1/kv/live/v{index}' if index % 2 else '/v1/kv/live', f'v{index}')
            start = time.monotonic()
            self.see(f'v{index}')
            delays.append(time.monotonic() - start)
        print(f'slowest {max(delays):.2f} s', end=' ', flush=True)
        self.assertLess(max(delays), 1, delays)

    def test_history_shows_differences_and_restores_a_value(self):
        first = '{"host":"db1.internal","pool":{"min":2,"max":20},"id":18446744073709551615}'
        self.put('/config/db', first)
        self.put('/config/db', first.replace('db1', 'db2'))
        self.put('/config/db/replicas/eu', '')
        self.open('tree/config/db', '"id": 18446744073709551615', 'changed')
        self.check_layout('node')
        self.click('Bytes')
        self.see('7b 22 68 6f')
        self.find('tr:first-child button').click()
        self.see('Compared with')
        self.assertEqual([self.text('del'), self.text('ins')],
                         ['-   "host": "db1.internal",', '+   "host": "db2.internal",'])
        self.check_layout('difference')
        self.submit('Close')
        self.click('Compare')
        self.click('Restore this value…')
        self.submit('Save')
        self.assertEqual(self.member.value('/config/db'), first.encode())

    def test_a_concurrent_change_refuses_the_edit_and_keeps_the_draft(self):
        self.put('/contested', 'original')
        self.open('tree/contested', 'original')
        self.click('Edit')
        self.fill('textarea', 'mine')
        revision = self.put('/contested', 'theirs')['revision']
        self.see('theirs')
        self.click('Save')
        self.see('Another client changed', '+ theirs', within='dialog')
        self.assertEqual(self.member.value('/contested'), b'theirs')
        self.check_layout('conflict')
        self.submit(f'Overwrite revision {revision}')
        self.assertEqual(self.member.value('/contested'), b'mine')

    def test_a_guard_is_explained_in_the_form(self):
        self.put('/ledger', 'balanced')
        self.call('PUT', '/v1/guards/ledger', {'lock': '/bookkeeper'})
        self.open('tree/ledger', 'balanced')
        self.click('Edit')
        self.click('Save')
        self.see('guarded', '/bookkeeper', within='dialog')

    def test_saving_keeps_every_byte_and_the_lease(self):
        lease = self.member.lease()
        for index, value in enumerate([b'\n\ta ', '\ufeffa\r\n\\u{41}\0\u202e'.encode(), bytes(range(256))]):
            self.call('PUT', f'/v1/kv/exact{index}?lease={lease}', value)
            self.open(f'tree/exact{index}', f'{len(value)} bytes')
            self.click('Edit')
            self.submit('Save')
            node = self.call('GET', f'/v1/kv/exact{index}')
            self.assertEqual((node['version'], node['lease'], self.member.value(node['path'])), (2, lease, value))

    def test_a_large_value_is_cut_on_screen_but_saved_whole(self):
        value = ('0123456789' * 10 + '\n').encode() * 3000
        self.put('/large/blob', value)
        self.open('tree/large', 'blob')
        self.assertNotIn('0123456789', self.text())
        self.click('blob')
        self.see('Only the beginning')
        self.click('Edit')
        self.submit('Save')
        self.assertEqual(self.member.value('/large/blob'), value)

    def test_locks_and_leases_show_their_holders_and_can_be_ended(self):
        holder, waiter = self.member.lease(), self.member.lease()
        token = self.call('POST', '/v1/locks/billing/run', {'lease': holder, 'value': 'worker-1'})['token']
        claim = {'lease': waiter, 'value': 'worker-2', 'wait': '50s'}
        threading.Thread(target=self.call, args=('POST', '/v1/locks/billing/run', claim)).start()
        self.open('locks', 'worker-1', '1 waiting')
        self.check_layout('locks')
        self.click('/billing/run')
        self.see(holder, f'Fencing token\n{token}', waiter)
        self.check_layout('lock')
        self.click('Release')
        self.see('stops only at its next renewal', within='dialog')
        self.submit('Release')
        self.see('worker-2', 'Nobody is waiting')
        self.open('leases', '10 min')
        self.check_layout('leases')
        self.click(waiter)
        self.see('Expires in', '/billing/run')
        self.check_layout('lease')
        self.click('Revoke')
        self.submit('Revoke')
        self.assertIsNone(self.call('GET', '/v1/locks/billing/run')['holder'])

    def test_a_lease_shows_its_service_instances(self):
        lease = self.member.call('POST', '/v1/leases', {'ttl': '30s'})['lease']
        self.call('PUT', '/v1/services/owned/first', {'lease': lease, 'address': '192.0.2.1', 'port': 80})
        self.open(f'leases/{lease}', 'Service instances', 'owned', 'first')
        self.call('DELETE', f'/v1/leases/{lease}')

    def test_a_lease_never_shows_more_time_than_its_ttl(self):
        self.open('leases', 'Leases')
        lease = {'lease': '01', 'ttl_ms': 10000, 'remaining_ms': 12000, 'nodes': [], 'locks': [],
                 'instances': [{'service': 'shop', 'id': 'till-1'}]}
        self.script("""const [real, lease] = [fetch, arguments[0]];
            window.fetch = async (url, options) => url === 'v1/leases/01' ? Response.json(lease) : real(url, options);
            location.hash = '#/leases/01'""", lease)
        self.see('Expires in', 'shop', 'till-1')
        self.assertEqual(self.text('main').count('10 s'), 2)

    def test_an_evicted_holder_is_named_and_keeps_its_lock_until_it_has_stopped(self):
        process = {'Concord-Process': 'host=db1&pid=42&user=root&program=%3Cb%3Ebackup.sh'}
        lease = self.member.call('POST', '/v1/leases', {'ttl': '10m'}, headers=process)['lease']
        self.call('POST', '/v1/locks/caf%C3%A9', {'lease': lease})
        self.open('locks', '<b>backup.sh (pid 42) of root@db1', time.strftime('%Y'))
        self.click('/café')
        self.click('Evict')
        self.submit('Evict')
        self.see('ending')
        self.assertEqual(self.member.ask('POST', f'/v1/leases/{lease}/keepalive').status, 410)
        self.assertEqual(self.call('GET', '/v1/locks/caf%C3%A9')['holder']['lease'], lease)
        self.call('DELETE', f'/v1/leases/{lease}')
        self.see('No lock is held')

    def test_services_appear_and_can_be_drained(self):
        self.open('services', 'Services')
        for number in (1, 2):
            self.call('PUT', f'/v1/services/web/web-{number}', {
                'lease': self.member.lease(), 'address': f'192.0.2.{number}', 'port': 8080, 'zone': 'eu-1',
                'tags': ['v2'], 'metadata': {'rack': '7'}})
        self.see('2 active')
        self.check_layout('services')
        self.click('web')
        self.click('Drain')
        self.submit('Drain')
        self.see('draining', '192.0.2.2:8080', within='table')
        self.check_layout('service')
        self.assertEqual([one['id'] for one in self.call('GET', '/v1/services/web')['instances']], ['web-1'])

    def test_topics_follow_new_messages_and_page_back(self):
        for number in range(27):
            self.call('POST', '/v1/topics/orders/eu', {'order': number})
        self.open('topics', 'orders/eu')
        self.check_layout('topics')
        self.click('orders/eu')
        self.see('{"order": 26}')
        self.click('Publish')
        self.fill('textarea', 'hello')
        self.submit('Publish')
        self.see('hello', within='tbody tr')
        self.click('Older')
        self.see('{"order": 0}')
        self.check_layout('topic')
        self.click('View')
        self.see('"order": 0', within='dialog')

    def test_the_cluster_page_plots_requests(self):
        self.open('cluster', '3 of 3 members healthy')

        def is_plotted():
            self.put('/load', 'x')
            self.member.value('/load')
            paths = self.script('return [...document.querySelectorAll("path")].map((e) => e.getAttribute("d"))')
            return all(path.count('L') >= 2 for path in paths) and self.text().count('peak') == 4
        until(is_plotted, self.text)
        self.see('The cluster has no tokens')
        self.see('/load/')
        self.check_layout('cluster')

    def test_work_goes_on_when_the_leader_dies(self):
        self.addCleanup(self.heal)
        self.call('POST', '/v1/cluster/leader', {'to': 'a'})
        self.put('/survivor', 'before')
        self.open('cluster', 'Leader\na', '3 of 3')
        self.find('//tr[td[1]="c"]//button', by='xpath').click()
        self.submit('Transfer leadership')
        self.see('Leader\nc')
        self.open('tree/survivor', 'before')
        self.click('Edit')
        self.fill('textarea', 'during')
        self.members['c'].process.kill()
        self.submit('Save')
        self.assertEqual(self.put('/survivor', 'afterwards')['version'], 3)
        self.see('afterwards')
        self.open('cluster', 'Degraded', '2 of 3')
        self.check_layout('degraded')
        self.members['b'].process.kill()
        self.see('Unavailable')
        self.browser.refresh()
        self.see('Unavailable', 'Not ready')
        self.check_layout('no-quorum')

    def test_work_goes_on_when_the_serving_leader_dies(self):
        self.addCleanup(self.heal)
        self.call('POST', '/v1/cluster/leader', {'to': 'b'})
        self.put('/outage', 'before')
        self.open('tree/outage', 'before', 'b · Live', member='b')
        self.members['b'].process.kill()
        self.see('Offline', 'before')
        self.check_layout('offline')
        self.assertEqual(self.control('a').get_attribute('href'), f'{self.members["a"].url}/#/tree/outage')
        self.heal()
        self.put('/outage', 'afterwards')
        self.see('afterwards', 'b · Live')

    def test_markup_and_control_characters_stay_text(self):
        name, value = quote(MARKUP + '\u202e'), '<script>document.title=1</script>\x1b\0'
        shown_name, shown_value = MARKUP + 'U+202E', '<script>document.title=1</script>U+001BU+0000'
        lease = self.member.lease()
        self.addCleanup(self.call, 'DELETE', f'/v1/leases/{lease}')
        self.call('PUT', f'/v1/kv/odd/{name}?parents&lease={lease}', value)
        self.call('POST', f'/v1/locks/{name}', {'lease': lease, 'value': value})
        self.call('POST', f'/v1/topics/{name}', value)
        self.call('PUT', f'/v1/services/{name}/{name}',
                  {'lease': lease, 'address': '192.0.2.1', 'port': 1, 'metadata': {'note': value}})
        for page, expected in [
            ('tree/odd', 'ephemeral'), ('locks', shown_value), (f'leases/{lease}', 'Expires in'),
            (f'services/{name}', shown_value), (f'topics/{name}', shown_value),
            ('tree/odd?search=script&values', shown_value), (f'tree/odd/{name}', 'History'),
        ]:
            self.open(page, shown_name, expected)
            self.assertEqual(self.browser.find_elements('css selector', 'main img, main script'), [])
            self.assertNotRegex(self.text(), '[\0\x1b\u202e]')
        self.assertEqual(self.text('pre'), shown_value)
        self.check_layout('markup')

    def test_the_policy_stops_markup_and_requests_to_other_origins(self):
        self.open('tree', 'Children')
        violated = self.browser.execute_async_script('''
            const [other, done, seen] = [...arguments, []];
            addEventListener('securitypolicyviolation', (e) => seen.push(e.effectiveDirective) === 3 && done(seen));
            try { document.createElement('p').innerHTML = '<b>'; } catch {}
            document.body.setAttribute('style', 'color: red');
            fetch(other).catch(() => {});''', self.members['b'].url)
        self.assertCountEqual(violated, ['require-trusted-types-for', 'style-src-attr', 'connect-src'])
        self.browser.get_log('browser')

    def test_another_site_can_neither_frame_the_console_nor_write(self):
        url = self.member.url

        class Site(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(f'HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n<iframe src="{url}">'.encode())
        site = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Site)
        threading.Thread(target=site.serve_forever).start()
        self.addCleanup(site.server_close)
        self.addCleanup(site.shutdown)
        self.browser.get(f'http://127.0.0.1:{site.server_port}')
        self.script('return fetch(arguments[0], {method: "POST", mode: "no-cors"}).then(() => {}, () => {})',
                    f'{url}/v1/kv/foreign?parents&sequential=a')
        self.assertEqual(self.member.ask('GET', '/v1/kv/foreign').status, 404)
        log = str(self.browser.get_log('browser'))
        self.assertIn('frame-ancestors', log)

    def test_more_tabs_than_connections_all_load(self):
        self.put('/tabs', 'crowded')
        self.open('tree/tabs', 'crowded')
        first = self.browser.current_window_handle
        for _ in range(6):
            self.browser.switch_to.new_window('tab')
            self.open('tree/tabs', 'crowded')
        self.put('/tabs', 'meanwhile')
        for handle in set(self.browser.window_handles) - {first}:
            self.browser.switch_to.window(handle)
            self.browser.close()
        self.browser.switch_to.window(first)
        self.see('meanwhile')

    def test_the_chosen_theme_survives_a_reload(self):
        def background():
            return self.find('body').value_of_css_property('background-color')
        self.open('locks', 'Live')
        system = background()
        self.find('#theme').click()
        self.browser.refresh()
        self.assertNotEqual(background(), system)
        self.find('#theme').click()
        self.assertEqual(background(), system)

    def test_curl_gets_commands_that_work(self):
        def run(command):
            return subprocess.check_output(f'{command} -fsS --noproxy "*"', shell=True, text=True, env=ENVIRONMENT)
        commands = re.findall(r'  (curl (?!-N).*)', run(f'curl {self.member.url}/'))
        self.assertIn('"value":"world"', ''.join(map(run, commands)))


class LargeTreeTests(BrowserTest):
    def test_a_node_with_100000_children_stays_quick(self):
        self.start_cluster('a')
        self.member.put('/many', '')
        for first in range(0, 100_000, 1000):
            steps = [{'op': 'put', 'path': f'/many/n{n:05}', 'value': ''} for n in range(first, first + 1000)]
            self.member.call('POST', '/v1/txn?timeout=60s', {'then': steps})
        self.open('tree', '100,000')
        delays = []
        for label, expected in [('many', 'n00099'), ('Next', 'n00199'), ('Previous', '1–100 of 100,000')]:
            self.click(label)
            start = time.monotonic()
            self.see(expected)
            delays.append(time.monotonic() - start)
        print(f'slowest {max(delays):.2f} s', end=' ', flush=True)
        self.assertLess(max(delays), 1, delays)
        self.assertLess(self.script('return document.querySelectorAll("*").length'), 1500)
        self.check_layout('many')
        self.fill('[type=search]', 'n99999' + Keys.ENTER)
        self.see('1 found', '/many/n99999')
