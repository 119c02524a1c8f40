"""Stands in for the StatefulSet controller, the kubelet and DNS, using only what the API server has stored."""
import base64
import itertools
import json
import os
import shlex
import shutil
import subprocess
import threading
import time
from pathlib import Path

NAMESPACE = 'shop'
DOMAIN = f'concord-peers.{NAMESPACE}.svc'
numbers = itertools.count(2)


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def get(kind, name):
    return json.loads(run('kubectl', '-n', NAMESPACE, 'get', kind, name, '--ignore-not-found', '-o', 'json') or 'null')


class Pod:
    """A network namespace with a new address, in which the container runs as its user and with its mounts."""

    def __init__(self, name, spec):
        self.name, self.spec, self.container = name, spec, spec['containers'][0]
        number = next(numbers)
        self.address, self.network, self.process = f'10.9.0.{number}', f'pod{number}', None
        run('sh', '-ec', f'''n={self.network}; ip netns add $n; ip link add $n type veth peer name eth0 netns $n
            ip link set $n master pods up; ip -n $n address add {self.address}/24 dev eth0
            ip -n $n link set eth0 up; ip -n $n link set lo up''')

    def volume(self, name):
        """Returns a claim's directory, or a new one with the present contents of a secret."""
        source = next((one for one in self.spec['volumes'] if one['name'] == name), {})
        security = self.spec['securityContext']
        if 'secret' not in source:
            claim = source.get('persistentVolumeClaim', {}).get('claimName', f'{name}-{self.name}')
            directory = Path('claims', claim).absolute()
            (directory / 'lost+found').mkdir(parents=True, exist_ok=True)
            os.chown(directory, 0, security['fsGroup'])
            directory.chmod(0o2775)
            return directory
        directory = Path(f'secret-{time.monotonic_ns()}').absolute()
        directory.mkdir()
        for key, value in get('secret', source['secret']['secretName'])['data'].items():
            (directory / key).write_bytes(base64.b64decode(value))
            os.chown(directory / key, 0, security['fsGroup'])
            (directory / key).chmod(source['secret']['defaultMode'])
        return directory

    def start(self):
        fields = {'metadata.name': self.name, 'metadata.namespace': NAMESPACE,
                  'spec.nodeName': 'node-1', 'status.hostIP': '10.9.0.1'}
        variables = [f"{one['name']}={one.get('value') or fields[one['valueFrom']['fieldRef']['fieldPath']]}"
                     for one in self.container['env']]
        # Kubernetes would replace these two forms, and this class does not.
        for word in self.container['command']:
            assert '$$' not in word and not any(f"$({one['name']})" in word for one in self.container['env'])
        security, home = self.spec['securityContext'], Path.cwd()
        enter = shlex.join([
            'setpriv', f"--reuid={security['runAsUser']}", f"--regid={security['runAsGroup']}", '--clear-groups',
            '--no-new-privs', 'env', '-i', f'PATH={home}/bin:/usr/bin:/bin', *variables])
        lines = ['mount -t tmpfs -o mode=755 none /var', 'mount -t tmpfs -o mode=755 none /etc',
                 f'ln -s {home}/hosts /etc/hosts', 'echo hosts: files >/etc/nsswitch.conf']
        for mount in self.container['volumeMounts']:
            lines.append(f"mount --mkdir --bind {self.volume(mount['name'])} {mount['mountPath']}")
        Path(f'{self.name}.sh').write_text('\n'.join([*lines, 'cd /', f'exec {enter} "$@"']))
        with open(f'{self.name}.log', 'a') as log:
            self.process = subprocess.Popen(
                ['ip', 'netns', 'exec', self.network, 'sh', '-e', f'{self.name}.sh', *self.container['command']],
                stdout=log, stderr=log, start_new_session=True)
        Path(f'{self.name}.exec').write_text(f'exec nsenter -t {self.process.pid} --net --mount {enter} "$@"')

    def passes(self, probe):
        request = self.container[probe]['httpGet']
        port = next(one['containerPort'] for one in self.container['ports'] if one['name'] == request['port'])
        url = f"http://{self.address}:{port}{request['path']}"
        return subprocess.run(['curl', '-fsm1', '--noproxy', '*', '-o', '/dev/null', url], check=False).returncode == 0

    def delete(self, signal):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal)
        self.process.wait(self.spec['terminationGracePeriodSeconds'])
        run('ip', 'link', 'delete', self.network)


class Node:
    """Keeps as many pods running as the StatefulSet asks for. A new address is published only after a delay."""
    DNS_DELAY = 3

    def __init__(self):
        self.pods, self.created, self.published, self.lock = {}, {}, {}, threading.Lock()
        self.ready = []
        run('sh', '-ec', '''ip link add pods address 02:00:00:00:00:01 type bridge
            ip address add 10.9.0.1/24 dev pods; ip link set pods up''')
        self.publish([])

    def publish(self, ready):
        lines = ['127.0.0.1 localhost', *(f'{address} {name}.{DOMAIN}' for name, address in self.published.items()),
                 *(f'{pod.address} concord' for pod in ready[:1])]
        with open('hosts', 'r+') as file:
            file.write(('\n'.join(lines) + '\n').ljust(1023) + '\n')

    def reconcile(self):
        stateful = get('statefulset', 'concord')
        wanted = [f'concord-{number}' for number in range(stateful['spec']['replicas'])] if stateful else []
        with self.lock:
            for name in set(self.pods) - set(wanted):
                self.pods.pop(name).delete(15)
            for name in wanted:
                if name not in self.pods:
                    self.pods[name], self.created[name] = Pod(name, stateful['spec']['template']['spec']), time.time()
                pod = self.pods[name]
                if not pod.process or pod.process.poll() is not None:
                    pod.start()
                if time.time() > self.created[name] + self.DNS_DELAY:
                    self.published[name] = pod.address
            self.ready = [pod for pod in self.pods.values() if pod.passes('readinessProbe')]
            self.publish(self.ready)
        if stateful:
            count = len(wanted)
            status = {'observedGeneration': stateful['metadata']['generation'], 'replicas': count,
                      'updatedReplicas': count, 'readyReplicas': len(self.ready)}
            if any(stateful['status'].get(key, 0) != value for key, value in status.items()):
                run('kubectl', '-n', NAMESPACE, 'patch', 'statefulset', 'concord', '--subresource=status',
                    '--type=merge', '-p', json.dumps({'status': status}))

    def run_forever(self):
        while True:
            self.reconcile()
            time.sleep(0.7)

    def kill(self, *names, loses_volume=False):
        with self.lock:
            for name in names:
                self.pods.pop(name).delete(9)
                if loses_volume:
                    shutil.rmtree(f'claims/data-{name}')
            self.ready = []
