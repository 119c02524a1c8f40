"""The report of a short run of the harness, reached through `concord-jepsen serve`."""
import subprocess
import tempfile

from browser import BrowserTest
from launcher import PROGRAMS


class ReportTests(BrowserTest):
    def test_a_run_is_listed_and_its_report_is_self_contained(self):
        store = self.enterContext(tempfile.TemporaryDirectory(prefix='concord-reports-'))
        harness = PROGRAMS / 'concord-jepsen'
        subprocess.check_output([harness, 'run', '--workload', 'register', '--nemesis', 'kill', '--time', '4s',
                                 '--seed', '1', '--store', f'{store}/first run'])
        server = self.enterContext(subprocess.Popen([harness, 'serve', store], stdout=subprocess.PIPE, text=True))
        self.addCleanup(server.kill)

        self.browser.get(server.stdout.readline().split()[-1])
        self.see('1 valid')
        self.check_layout('index')
        self.click('register on concord, under kill')
        self.see('Valid', '--seed 1', 'client 0', 'Faults and recovery')
        self.assertEqual(self.script('return performance.getEntriesByType("resource")'), [])
        served = self.text()

        self.browser.get(f'file://{store}/first%20run/report.html')
        self.assertEqual(self.text(), served)
        self.check_layout('report')
        width = self.find('figure').size['width']
        self.click('4×')
        self.assertAlmostEqual(self.find('figure').size['width'], 4 * width, delta=4)
