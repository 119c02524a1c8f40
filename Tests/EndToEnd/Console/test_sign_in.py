"""The console against a member that requires TLS and tokens."""
from browser import BrowserTest


class SignInTests(BrowserTest):
    def sign_in(self, token):
        self.fill('dialog input', token)
        self.click('Sign in')

    def test_the_console_has_the_rights_of_the_token(self):
        member = self.start_cluster('a', secure=True)
        for path in ['/app/mode', '/common/motto', '/private/key']:
            member.put(path, f'value of {path}')
        member.call('PUT', '/v1/auth/roles/app', {'rights': [
            {'scope': 'kv', 'level': 'write', 'prefix': '/app/'},
            {'scope': 'kv', 'level': 'read', 'prefix': '/common/'}]})
        token = member.call('PUT', '/v1/auth/tokens/ada', {'roles': ['app']})['token']

        self.open('', 'needs the right')
        self.click('Sign in with an access token')
        self.sign_in('wrong')
        self.see('unauthenticated', within='dialog')
        self.check_layout('sign-in')
        self.sign_in(token)
        self.see('ada', '/app', '/common')
        self.check_layout('restricted')

        self.open('tree/common/motto', 'value of /common/motto')
        self.assertFalse(self.control('Edit').is_enabled())
        self.open('tree/private/key', 'Your rights cover only')
        self.open('tree/app/mode', 'value of /app/mode')
        self.click('Edit')
        self.fill('textarea', 'fast')
        self.submit('Save')
        self.assertEqual(member.value('/app/mode'), b'fast')
        self.click('New node')
        self.fill('dialog input', '/private/mine')
        self.click('Create')
        self.see('403 forbidden', within='dialog')
        self.submit('Cancel')

        member.call('DELETE', '/v1/auth/tokens/ada')
        self.see('unauthenticated', 'Sign in with an access token')
        self.assertNotIn('fast', self.text())
        self.click('Sign in')
        self.sign_in(member.token)
        self.see('fast')
        for page in self.script('return [...document.querySelectorAll("#navigation a")].map((a) => a.innerText)'):
            self.open(page.lower())
            self.see(page, within='#navigation [aria-current=page]')
            self.assertNotIn('needs the right', self.text())
        self.open('consul', 'No keys here')
        self.open('cluster', 'Healthy')
        self.find('#account').click()
        self.check_layout('account')
        self.click('Sign out')
        self.see('Sign in with an access token')
        self.assertEqual(self.script('return [sessionStorage.length, document.cookie]'), [0, ''])
