"""A test case that uses Chromium as a person would: by visible text, clicks and keys."""
import atexit
import base64
import contextlib
import functools
import os
import unittest

from launcher import ROOT, Member, cluster, sandbox, start_all, until
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver import ActionChains, Keys
from selenium.webdriver.chrome.service import Service

# The browser competes for the processor, which must not cause elections.
FLAGS = ['--heartbeat', '200ms', '--election-timeout', '1s', '--probe-allow', '127.0.0.1,127.0.0.2']


@functools.cache
def chromium():
    options = webdriver.ChromeOptions()
    for argument in [
        '--headless=new', '--window-size=1280,900', '--disable-gpu', '--hide-scrollbars',
        # Containers have little shared memory, and the sandbox does not start as root.
        '--disable-dev-shm-usage', '--no-sandbox',
        # The browser reaches nothing but the servers of these tests.
        '--no-proxy-server', '--disable-component-update', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ]:
        options.add_argument(argument)
    options.accept_insecure_certs = True
    options.set_capability('goog:loggingPrefs', {'browser': 'SEVERE'})
    driver = webdriver.Chrome(service=Service('/usr/bin/chromedriver'), options=options)
    atexit.register(driver.quit)
    driver.set_page_load_timeout(30)
    return driver


class BrowserTest(unittest.TestCase):
    @classmethod
    def start_cluster(cls, names, secure=False, flags=()):
        """Starts members for the tests of this class. A secure cluster requires TLS and tokens."""
        # The browser outlives the sandbox, so it must not start in that directory.
        chromium()
        cls.enterClassContext(sandbox())
        members = cluster([Member(name, flags=[*FLAGS, *flags]) for name in names])
        cls.members, cls.member = dict(zip(names, members)), members[0]
        start_all([member.with_certificate() if secure else member for member in members])
        return cls.member.require_tokens() if secure else cls.member

    def heal(self):
        start_all([member for member in self.members.values() if not member.process.is_running()])
        for member in self.members.values():
            member.ready()

    def setUp(self):
        self.browser = chromium()
        self.script = self.browser.execute_script

    def tearDown(self):
        """Fails on uncaught errors and policy violations. Refused requests are expected."""
        self.assertNotIn('The console failed', self.text())
        self.script('document.querySelector("dialog")?.close()')
        self.assertEqual([entry for entry in self.browser.get_log('browser') if entry['source'] != 'network'], [])

    def open(self, page, *expected, member='a'):
        self.browser.get(f'{self.members[member].url}/#/{page}')
        self.see(*expected)

    def text(self, within='body'):
        return self.script('return document.querySelector(arguments[0])?.innerText ?? ""', within)

    def see(self, *expected, within='body'):
        until(lambda: all(map(self.text(within).__contains__, expected)), lambda: f'{expected} in {self.text()}')

    def find(self, selector, by='css selector'):
        return until(lambda: self.browser.find_elements(by, selector), lambda: f'{selector} in {self.text()}')[-1]

    def control(self, label):
        """Returns the last control with this label, so an open dialog takes precedence."""
        return self.find(f'//*[self::a or self::button or self::label][normalize-space()="{label}"]', by='xpath')

    def click(self, label):
        def attempt():
            with contextlib.suppress(StaleElementReferenceException):
                self.control(label).click()
                return True
        until(attempt, f'{label} is clicked')

    def submit(self, label):
        self.click(label)
        until(lambda: not self.text('dialog'), lambda: self.text('dialog'))

    def fill(self, selector, text):
        self.find(selector).send_keys(Keys.CONTROL, 'a', Keys.NULL, text)

    def press(self, *keys):
        ActionChains(self.browser).send_keys(*keys).perform()

    def check_layout(self, name):
        """Checks that the page fits a phone, and saves screenshots if they are wanted."""
        command = self.browser.execute_cdp_cmd
        directory = os.environ.get('SCREENSHOTS')
        variants = [('phone', 375, 'light'), ('light', 1280, 'light'), ('dark', 1280, 'dark')]
        for variant, width, scheme in variants if directory else variants[:1]:
            command('Emulation.setEmulatedMedia', {'features': [{'name': 'prefers-color-scheme', 'value': scheme}]})
            screen = {'width': width, 'height': 720, 'deviceScaleFactor': 1, 'mobile': False}
            command('Emulation.setDeviceMetricsOverride', screen)
            used, height = self.script('const e = document.documentElement; return [e.scrollWidth, e.scrollHeight]')
            if directory:
                os.makedirs(ROOT / directory, exist_ok=True)
                command('Emulation.setDeviceMetricsOverride', {**screen, 'height': min(height, 2400)})
                with open(ROOT / directory / f'{name}-{variant}.png', 'wb') as file:
                    file.write(base64.b64decode(command('Page.captureScreenshot', {})['data']))
            command('Emulation.clearDeviceMetricsOverride', {})
            self.assertLessEqual(used, width, f'{name} scrolls sideways: {variant}')
