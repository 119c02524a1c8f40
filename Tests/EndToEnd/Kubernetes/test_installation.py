"""Follows docs/guides/kubernetes.md under load, and checks that every acknowledged write survives."""
import itertools
import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

from launcher import PROGRAMS, ROOT
from node import DOMAIN, NAMESPACE, Node, Pod, get, run

TOOLS = ROOT / '.build/kubernetes'
os.environ['PATH'] += f':{TOOLS}/bin'
STARTED = time.monotonic()
acknowledged = []


def check(claim, holds, seconds=90):
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f'not true: {claim}')
        time.sleep(0.3)
    print(f'{time.monotonic() - STARTED:4.0f} s {claim}', flush=True)


def succeeds(*command):
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def kubectl(*arguments):
    return run('kubectl', '-n', NAMESPACE, *arguments)


def install():
    """The programs come from PATH, or else from conda-forge."""
    if not all(map(shutil.which, ['kube-apiserver', 'kube-controller-manager', 'kubectl', 'etcd'])):
        run('micromamba', 'create', '-qy', '-p', TOOLS, '-c', 'conda-forge', 'kubernetes-server', 'kubernetes-client',
            'etcd')


def install_programs():
    """Copies the image's programs, and adds a kubectl whose `exec` enters a pod without a kubelet."""
    os.mkdir('bin')
    for name in 'concord', 'concordd':
        shutil.copy(PROGRAMS / name, 'bin')
    shutil.copy(ROOT / 'docker/backup', 'bin/concord-backup')
    Path('bin/kubectl').write_text(f'''#!/bin/sh
        [ "$3" = exec ] || exec {shutil.which('kubectl')} --cache-dir {Path.cwd()}/cache "$@"
        while [ "$1" != -- ]; do pod=$1; shift; done
        shift
        exec sh "{Path.cwd()}/$pod.exec" "$@"''')
    run('chmod', '-R', '755', 'bin')
    os.environ['PATH'] = f"{Path.cwd()}/bin:{os.environ['PATH']}"


def start_api_server():
    token = secrets.token_hex(16)
    run('openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '1', '-subj', '/CN=trial', '-addext',
        'subjectAltName=IP:127.0.0.1', '-keyout', 'key.pem', '-out', 'cert.pem', stderr=subprocess.DEVNULL)
    Path('tokens.csv').write_text(f'{token},admin,admin,system:masters\n')
    Path('kubeconfig').write_text(json.dumps({
        'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'trial',
        'clusters': [{'name': 'trial', 'cluster': {
            'server': 'https://127.0.0.1:6443', 'certificate-authority': 'cert.pem'}}],
        'users': [{'name': 'trial', 'user': {'token': token}}],
        'contexts': [{'name': 'trial', 'context': {'cluster': 'trial', 'user': 'trial'}}]}))
    os.environ['KUBECONFIG'] = str(Path('kubeconfig').absolute())
    with open('control-plane.log', 'w') as log:
        for command in ('etcd --data-dir etcd', '''kube-apiserver --etcd-servers=http://127.0.0.1:2379
                --bind-address=127.0.0.1 --advertise-address=10.9.0.1 --endpoint-reconciler-type=none
                --service-cluster-ip-range=10.96.0.0/24 --tls-cert-file=cert.pem --tls-private-key-file=key.pem
                --token-auth-file=tokens.csv --service-account-key-file=key.pem
                --service-account-signing-key-file=key.pem --service-account-issuer=https://127.0.0.1:6443'''):
            subprocess.Popen(command.split(), stdout=log, stderr=log)
    check('the API server is ready', lambda: succeeds('kubectl', 'get', '--raw', '/readyz'), 180)
    print(run('kube-apiserver', '--version'), end='')
    run('kubectl', 'create', 'namespace', NAMESPACE)
    kubectl('create', 'serviceaccount', 'default')
    run('kubectl', 'label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce=restricted')


def admit(template):
    """Admission applies the restricted security profile to pods only, not to their templates."""
    spec = template['spec']
    volumes = spec['volumes'] + [{'name': 'data', 'persistentVolumeClaim': {'claimName': 'data'}}]
    pod = {'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': 'probe'}, 'spec': {**spec, 'volumes': volumes}}
    run('kubectl', '-n', NAMESPACE, 'create', '--dry-run=server', '-f', '-', input=json.dumps(pod))


def write(stop):
    for number in itertools.count():
        if stop.wait(0.02):
            return
        if succeeds('concord', 'put', '--parents', '--timeout', '2s', f'/load/{number}', 'x'):
            acknowledged.append(str(number))


def cluster():
    reply = subprocess.run(['concord', 'member', 'list', '--json', '--timeout', '2s'], capture_output=True, check=False)
    return json.loads(reply.stdout) if reply.returncode == 0 else {'members': []}


def member_ids():
    return {member['id'] for member in cluster()['members']}


def settle(claim, node, count, without=()):
    def holds():
        now = cluster()
        ids = {member['id'] for member in now['members']}
        return len(node.ready) == len(node.pods) == len(ids) == count and not now.get('change') and not ids & {*without}
    check(claim, holds)
    before = len(acknowledged)
    check('  and writes are acknowledged', lambda: len(acknowledged) >= before + 10)


def lose_volume(node, name, count):
    old = [member['id'] for member in cluster()['members'] if member['name'] == name]
    assert len(old) == 1
    node.kill(name, loses_volume=True)
    settle(f'{name} is replaced after losing its volume', node, count, without=old)


def resize_and_break(node):
    settle('three members have formed a cluster', node, 3)
    kubectl('scale', 'statefulset', 'concord', '--replicas=5')
    settle('it has grown to five', node, 5)
    lose_volume(node, 'concord-0', 5)
    ids = member_ids()
    node.kill(*node.pods)
    settle('all pods have come back at new addresses', node, 5)
    assert member_ids() == ids
    for name in 'concord-4', 'concord-3':
        run('concord', 'member', 'remove', name, '--wait')
    kubectl('scale', 'statefulset', 'concord', '--replicas=3')
    settle('it has shrunk to three', node, 3)
    lose_volume(node, 'concord-1', 3)


def agents():
    run('concord', 'role', 'set', 'agent', '--allow', 'services:admin:/@machines/,leases:write')
    Path('agent.token').write_text(run('concord', 'token', 'create', 'agent', '--role', 'agent'))
    kubectl('create', 'secret', 'generic', 'concord-agent', '--from-file=token=agent.token',
            '--from-file=private/pki/ca.crt')
    kubectl('apply', '-f', ROOT / 'docker/kubernetes/agent.yaml')
    template = get('daemonset', 'concord-agent')['spec']['template']
    admit(template)

    def started(name):
        pod = Pod(name, template['spec'])
        pod.start()
        check(f'{name} passes its probes', lambda: pod.passes('readinessProbe') and pod.passes('livenessProbe'), 30)
        return pod

    def instances():
        header = 'Authorization: Bearer ' + Path('private/admin.token').read_text().strip()
        return json.loads(run('curl', '-fsS', '--noproxy', '*', '--cacert', 'private/pki/ca.crt', '-H', '@-',
                              f'https://concord-0.{DOMAIN}:7400/v1/services/web', input=header))['instances']

    old = started('agent-old')
    # The members have no --probe-allow, so only the agent can make this check pass.
    add = ['concord', '-e', f'http://{old.address}:7400', 'service', 'add', 'web', '--address', '10.9.0.1',
           '--port', '8080', '--check-tcp', '8080', '--check-interval', '1s']
    with socket.create_server(('10.9.0.1', 8080)):
        check('a service is registered through the agent', lambda: succeeds(*add), 30)
        check('  and is listed on its node', lambda: [one['machine'] for one in instances()] == ['node-1'], 30)
        before = instances()
        new = started('agent-new')
        old.delete(15)
        time.sleep(12)
        check('a new pod has taken over, and nothing has changed', lambda: instances() == before, 0)
        new.delete(9)
        check('without an agent, the service is unlisted', lambda: not instances(), 20)


def main():
    os.umask(0o022)
    os.chmod('.', 0o755)
    install_programs()
    node = Node()
    start_api_server()
    threading.Thread(target=node.run_forever, daemon=True).start()
    installer = [ROOT / 'docker/kubernetes/install', NAMESPACE, 'registry.example/concord:1']
    print(run(*installer, 'private', timeout=180), end='')
    job = get('cronjob', 'concord-backup')['spec']['jobTemplate']['spec']['template']
    admit(job)
    admit(get('statefulset', 'concord')['spec']['template'])
    os.environ.update(CONCORD_CA_FILE='private/pki/ca.crt', CONCORD_TOKEN_FILE='private/admin.token',
                      CONCORD_ENDPOINTS=','.join(f'https://concord-{number}.{DOMAIN}:7400' for number in range(3)))
    stop = threading.Event()
    writer = threading.Thread(target=write, args=(stop,), daemon=True)
    writer.start()
    resize_and_break(node)
    stop.set()
    writer.join()
    stored = {line.rsplit('/')[-1] for line in run('concord', 'ls', '/load').split()}
    check(f'all {len(acknowledged)} acknowledged writes are there', lambda: stored >= set(acknowledged), 0)
    check('the pods pass their other probes',
          lambda: all(pod.passes(probe) for pod in node.ready for probe in ('startupProbe', 'livenessProbe')))

    backup = Pod('backup', job['spec'])
    backup.start()
    check('the backup job succeeds', lambda: backup.process.poll() == 0, 30)
    run('concord', 'snapshot', 'inspect', *Path('claims/concord-backups').glob('*.snapshot'))

    agents()

    pinned = get('secret', 'concord-cluster')['data']
    check('an installation with other keys is refused', lambda: not succeeds(*installer, 'other'), 0)
    run(*installer, 'private')
    check('a second installation keeps the cluster', lambda: get('secret', 'concord-cluster')['data'] == pinned, 0)

    node.kill(*node.pods, loses_volume=True)
    time.sleep(4 * Node.DNS_DELAY)
    check('without any volume, no second cluster forms',
          lambda: len(node.pods) == 3 and not node.ready and not list(Path('claims').glob('*-[012]/data/member')), 0)
