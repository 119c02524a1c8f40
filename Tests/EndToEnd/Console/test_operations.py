"""The pages of usage and schedules, and the doctor's findings on the cluster's page."""
from browser import BrowserTest
from launcher import ROOT, concord, until


class OperationsTests(BrowserTest):
    @classmethod
    def setUpClass(cls):
        cls.member = cls.start_cluster('a')

    def test_usage_leads_down_to_a_prefix_and_a_full_quota_is_a_finding(self):
        for name in 'abcd':
            self.member.put(f'/a%26b/%3Ci%3E{name}', 'x' * 1000)
        self.open('cluster', 'Healthy')
        self.open('usage?prefix=/', 'There are none')
        self.click('/a&b/')
        self.see('<i>d', within='table')
        self.member.concord('quota', 'set', '/a&b/', '--keys', '5')
        self.open('usage', ' of 5')
        self.check_layout('usage')
        self.open('cluster', 'Needs attention', 'of its quota of 5 keys')
        self.member.concord('quota', 'remove', '/a&b/')
        self.see('Healthy')

    def test_advice_links_to_the_page_of_the_manual_that_the_member_serves(self):
        self.open('cluster', 'The cluster has no tokens')
        console = self.browser.current_window_handle
        self.click('docs/reference/security.md')
        until(lambda: len(self.browser.window_handles) == 2, 'a second tab')
        self.browser.switch_to.window(next(tab for tab in self.browser.window_handles if tab != console))
        self.see('# Secure a running cluster')
        self.assertEqual(self.browser.current_url, f'{self.member.url}/docs/reference/security.md')
        self.browser.close()
        self.browser.switch_to.window(console)
        for page in ('guides/runbooks/restore.md', 'reference/operations.md'):
            self.assertEqual(self.member.get(f'/docs/{page}'), (ROOT / 'docs' / page).read_bytes())
        self.assertEqual(self.member.ask('GET', '/docs/../README.md').status, 404)

    def test_a_failed_run_is_listed_with_its_exit_code(self):
        self.open('schedules', 'No job is scheduled here')
        concord('-e', self.member.url, 'lock', '/jobs/report', '--once-per', '1d', '--', 'sh', '-c', 'exit 3', code=3)
        self.see('every 1d', 'failed with 3')
        self.click('/jobs/report')
        self.see('Runs', 'failed with 3')
        self.check_layout('schedules')
        self.member.concord('schedules', 'forget', '/jobs/report')
        self.see('No job is scheduled here')
