"""Tokens, roles and guards in the console."""
from browser import BrowserTest


class AccessTests(BrowserTest):
    def setUp(self):
        super().setUp()
        self.open('')
        self.script('sessionStorage.setItem("token", arguments[0]); location.reload()', self.member.token)

    @classmethod
    def setUpClass(cls):
        cls.member = cls.start_cluster('a', secure=True)

    def revealed(self):
        token = self.find('dialog input[readonly]').get_attribute('value')
        self.submit('Close')
        return token

    def status(self, token):
        return self.script('''return fetch('v1/auth/whoami', {headers: {Authorization: 'Bearer ' + arguments[0]}})
            .then((reply) => reply.status)''', token)

    def test_roles_and_tokens_are_created_changed_and_removed(self):
        self.open('access', 'built in')
        self.click('New role')
        self.fill('[name=name]', 'admin')
        self.fill('textarea', 'kv write')
        self.click('Create')
        self.see('SCOPE:LEVEL', within='dialog')
        self.fill('textarea', 'kv:write:/app\nleases:write')
        self.click('Create')
        self.see('exists', within='dialog')
        self.fill('[name=name]', 'shop')
        self.submit('Create')
        self.see('kv:write:/app/', 'leases:write')

        self.click('New token')
        self.fill('[name=id]', 'till')
        self.fill('[name=roles]', 'shop')
        self.fill('[name=ttl]', '72h')
        self.click('Create')
        first = self.revealed()
        self.assertEqual(self.status(first), 200)
        self.see('till', 'in 3 d')
        self.check_layout('access')
        self.click('Edit')
        self.fill('[name=rate]', '50')
        self.submit('Save')
        self.see('50/s', 'in 3 d')
        self.click('Rotate')
        self.fill('[name=overlap]', '0s')
        self.click('Rotate')
        second = self.revealed()
        self.assertEqual((self.status(first), self.status(second)), (401, 200))
        self.click('Revoke')
        self.submit('Revoke')
        self.assertEqual(self.status(second), 401)
        self.click('Delete')
        self.submit('Delete')
        self.assertEqual(self.member.ask('GET', '/v1/auth/roles/shop').status, 404)

    def test_a_guard_is_removed_only_while_its_lock_is_free(self):
        self.open('guards/caf%C3%A9', 'No guard applies')
        self.click('Set guard')
        self.submit('Save')
        self.assertEqual(self.member.ask('PUT', '/v1/kv/caf%C3%A9', b'x').status, 403)
        self.open('guards/caf%C3%A9/menu', '/café', 'Set guard')
        self.check_layout('guards')
        self.open('guards', '/café')
        lease = self.member.lease()
        self.member.call('POST', '/v1/locks/caf%C3%A9', {'lease': lease})
        self.open('guards/caf%C3%A9', 'Remove guard')
        self.click('Remove guard')
        self.click('Remove')
        self.see('lock_held', within='dialog')
        self.member.call('DELETE', f'/v1/leases/{lease}')
        self.submit('Remove')
        self.see('No guard applies')
        self.assertEqual(self.member.call('GET', '/v1/leases')['leases'], [])
