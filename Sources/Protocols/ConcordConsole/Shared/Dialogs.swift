/// Forms, and the explanation of refused requests.
let dialogsJS: StaticString = #"""
    import { button, h, notice, text, update } from './dom.js';

    // The API's details speak of headers and parameters. These say what to do in the console.
    const advice = {
      already_exists: 'Choose another path, or open the existing node and edit it.',
      guarded: 'Only the holder of the lock can write here. The Locks page shows who holds it.',
      not_empty: 'The node has gained children. Close this dialog and look at them first.',
      revision_mismatch: 'Another client changed the node after you opened it. Nothing was written.',
      unauthenticated: 'Sign in with an access token that has not expired or been revoked.',
      compacted: 'The cluster no longer keeps that part of its history.',
    };

    export function explain(problem) {
      const [hint, detail] = [advice[problem.code], text(problem.message)];
      return notice(problem.isTransient ? 'warn' : 'bad', problem.title ?? 'The console failed',
        hint ?? detail,
        problem.isInDoubt && 'The change may or may not have been made. Check before you try again.',
        problem.code && h('small', `${problem.status} ${problem.code}`, hint && [': ', detail]));
    }

    let toastTimer;
    function toast(message) {
      const element = document.getElementById('toast');
      update(element, message);
      clearTimeout(toastTimer);
      toastTimer = setTimeout(() => update(element), 4000);
    }

    // Opens a form. `submit` returns a confirmation; if it throws, the form stays open and explains why.
    export function dialog({ title, content, action, isDestructive, submit }) {
      const refusal = h('div.stack');
      const cancel = button(action ? 'Cancel' : 'Close', () => element.close());
      const confirm = action && h(isDestructive ? 'button.primary.bad' : 'button.primary', action);

      async function onsubmit(event) {
        event.preventDefault();
        if (!confirm || confirm.disabled) return;
        const focused = document.activeElement;
        confirm.disabled = cancel.disabled = true;
        update(refusal, h('p.muted', 'Waiting for the cluster…'));
        try {
          toast(await submit());
          element.close();
          dispatchEvent(new Event('written'));
        } catch (problem) {
          update(refusal, explain(problem), problem.remedy);
          confirm.disabled = cancel.disabled = false;
          // Escape closes a dialog while its request is under way, but a refusal must not go unseen.
          if (!element.open) document.body.appendChild(element).showModal();
          focused.focus();
          refusal.scrollIntoView({ block: 'nearest' });
        }
      }

      const onkeydown = (event) => {
        if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) event.currentTarget.requestSubmit();
      };
      const element = h('dialog', { 'aria-labelledby': 'dialog-title', onclose: () => element.remove() },
        h('form.stack', { onsubmit, onkeydown },
          h('h2', { id: 'dialog-title' }, title), content, refusal, h('div.row.end', cancel, confirm)));
      document.body.appendChild(element).showModal();
      return element;
    }
    """#
