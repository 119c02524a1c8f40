"""nginx and HAProxy on loopback, with a certificate of the authority in `pki`."""
import contextlib
import socket
from pathlib import Path

from launcher import LOOPBACK, ROOT, Process, concord, run, until


def certify():
    concord('tls', 'init', 'pki')
    concord('tls', 'member', 'pki', 'proxy', '--host', LOOPBACK)
    files = Path('pki/members/proxy').resolve()
    Path('example.crt').write_bytes((files / 'server.crt').read_bytes())
    Path('example.key').write_bytes((files / 'server.key').read_bytes())
    Path('example.pem').write_bytes(Path('example.crt').read_bytes() + Path('example.key').read_bytes())


def from_guide(name, port, members):
    """Returns the guide's configuration with the addresses and files of this test."""
    text = run('bash', ROOT / '.ci/block', ROOT / 'docs/guides/proxy.md', name)
    for number, member in enumerate(members, 1):
        text = text.replace(f'10.0.0.{number}:7400', f'{member.host}:{member.port}')
    text = text.replace('listen 443', f'listen {LOOPBACK}:{port}').replace('bind :443', f'bind {LOOPBACK}:{port}')
    return text.replace('/etc/ssl/', f'{Path.cwd()}/')


def listening(process, port):
    def accepts():
        assert process.is_running(), process.err
        with contextlib.suppress(OSError), socket.create_connection((LOOPBACK, port)):
            return True
    until(accepts, f'{process.name} listens')
    return process


def nginx(port, http):
    home = Path(f'nginx-{port}').resolve()
    home.mkdir()
    paths = ''.join(f'{kind}_temp_path {home}/{kind};' for kind in ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'])
    (home / 'nginx.conf').write_text(f'''
        daemon off; user root; master_process off; pid {home}/pid; error_log stderr; events {{}}
        http {{ access_log off; {paths} gzip on; gzip_types *; gzip_min_length 0;\n{http}\n}}''')
    return listening(Process('nginx', ['/usr/sbin/nginx', '-e', 'stderr', '-c', home / 'nginx.conf']), port)


def haproxy(port, text):
    Path('haproxy.cfg').write_text(text)
    return listening(Process('haproxy', ['/usr/sbin/haproxy', '-db', '-f', 'haproxy.cfg']), port)
