"""Changes the image under the real StatefulSet controller, and counts the ready pods. No member runs."""
import json
import os
import subprocess
import threading
import time
from pathlib import Path

import test_installation
from launcher import ROOT
from node import NAMESPACE, run
from test_installation import check, kubectl, start_api_server

install = test_installation.install


class Kubelet:
    """Reports every pod as ready, except those with a name or an image in `broken`."""

    def __init__(self):
        self.broken, self.ready, self.images, self.fewest = set(), 0, {}, 0

    def look(self):
        pods = json.loads(kubectl('get', 'pods', '-o', 'json'))['items']
        ready = 0
        for pod in pods:
            name, image = pod['metadata']['name'], pod['spec']['containers'][0]['image']
            shown = next((one['status'] for one in pod['status'].get('conditions', []) if one['type'] == 'Ready'), None)
            ready += shown == 'True'
            wanted = str(not self.broken & {name, image})
            if shown != wanted:
                now = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())
                condition = {'type': 'Ready', 'status': wanted, 'lastTransitionTime': now}
                patch = {'metadata': {'uid': pod['metadata']['uid']},
                         'status': {'phase': 'Running', 'conditions': [condition]}}
                # The pod may be gone by now.
                subprocess.run(['kubectl', '-n', NAMESPACE, 'patch', 'pod', name, '--subresource=status',
                                '--type=merge', '-p', json.dumps(patch)], capture_output=True, check=False)
        self.images = {pod['metadata']['name']: pod['spec']['containers'][0]['image'] for pod in pods}
        self.ready, self.fewest = ready, min(self.fewest, ready)

    def run_forever(self):
        while True:
            self.look()
            time.sleep(0.2)

    def runs(self, *images):
        return [self.images.get(f'concord-{number}') for number in range(3)] == list(images)


def apply(image, has_strategy=True):
    lines = (ROOT / 'docker/kubernetes/concord.yaml').read_text().splitlines(keepends=True)
    manifest = ''.join(line for line in lines if has_strategy or 'updateStrategy' not in line)
    run('kubectl', '-n', NAMESPACE, 'apply', '-f', '-', input=manifest.replace('image: concord\n', f'image: {image}\n'))


def update(seconds):
    return subprocess.run([ROOT / 'docker/kubernetes/update', NAMESPACE, str(seconds)], capture_output=True,
                          text=True, check=False)


def main():
    os.environ['KUBECACHEDIR'] = str(Path('cache').absolute())
    run('ip', 'address', 'add', '10.9.0.1/32', 'dev', 'lo')
    start_api_server()
    with open('controllers.log', 'w') as log:
        subprocess.Popen(['kube-controller-manager', '--kubeconfig=kubeconfig', '--leader-elect=false',
                          '--secure-port=0', '--controllers=statefulset,disruption'], stdout=log, stderr=log)
    kubelet = Kubelet()
    threading.Thread(target=kubelet.run_forever, daemon=True).start()
    apply('one', has_strategy=False)
    kubectl('scale', 'statefulset', 'concord', '--replicas=3')
    check('an installation with rolling updates is ready', lambda: kubelet.ready == 3)
    kubelet.fewest = 3

    kubelet.broken = {'concord-0'}
    check('concord-0 is not ready', lambda: kubelet.ready == 2)
    apply('two')
    stopped = update(12)
    check('a new image replaces only that pod', lambda: kubelet.runs('two', 'one', 'one'), 0)
    check('  and the update names it', lambda: stopped.returncode == 1 and 'not ready: concord-0' in stopped.stderr, 0)
    kubelet.broken = {'bad'}
    check('once it is ready, the update ends', lambda: update(60).returncode == 0, 0)
    check('  with the new image everywhere', lambda: kubelet.runs('two', 'two', 'two'), 5)

    apply('bad')
    check('an image that does not start stops the update', lambda: update(12).returncode == 1, 0)
    check('  after one pod', lambda: kubelet.runs('two', 'two', 'bad'), 0)
    apply('two')
    check('the previous image repairs it', lambda: update(60).returncode == 0, 0)
    check('two pods were ready at all times', lambda: kubelet.fewest == 2, 0)
