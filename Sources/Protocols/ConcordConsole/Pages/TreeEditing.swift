/// The forms that create, edit and delete a node.
let editingJS: StaticString = #"""
    import { nodeURL, write } from './api.js';
    import { dialog } from './dialogs.js';
    import { address, button, card, count, field, h, plural, text, update } from './dom.js';
    import { bytesOf, difference, valueEditor } from './values.js';

    const condition = (node) => ({ 'If-Match': `"${node.revision}"` });

    export function createNode(path, bytes) {
      const input = h('input', { value: path, required: true, spellcheck: 'false', autocapitalize: 'off' });
      const editor = valueEditor(bytes);
      dialog({
        title: 'New node', action: 'Create',
        content: [field('Path (missing parents are created)', input), editor.fields],
        async submit() {
          const node = await write('PUT', nodeURL(input.value),
            { query: { parents: true }, headers: { 'If-None-Match': '*' }, body: editor.read() });
          location.hash = address('tree', node.path);
          return `Created at revision ${node.revision}`;
        },
      });
      input.setSelectionRange(path.length, path.length);
    }

    // The write is conditional on the revision that the user saw, however the page behind the form has changed.
    export function editNode(node, bytes = bytesOf(node)) {
      const editor = valueEditor(bytes);
      const hint = h('small');
      const baseOn = (seen) => {
        node = seen;
        update(hint, `Saved only if the node is still at revision ${node.revision}.`);
      };
      const conflict = (current) => card('Their change', difference(node, current),
        h('div', button(`Overwrite revision ${current.revision}`, ({ target }) => {
          baseOn(current);
          target.form.requestSubmit();
        }, { class: 'bad' })));
      baseOn(node);
      dialog({
        title: ['Edit ', text(node.path)], action: 'Save', content: [editor.fields, hint],
        async submit() {
          const body = editor.read();
          // An ephemeral node keeps its lease, and an untouched directory stays without a value.
          const query = { lease: node.lease, directory: !bytes && !body.length };
          try {
            const { revision } = await write('PUT', nodeURL(node.path), { query, headers: condition(node), body });
            return `Saved at revision ${revision}`;
          } catch (problem) {
            if (problem.code === 'revision_mismatch' && problem.node) problem.remedy = conflict(problem.node);
            throw problem;
          }
        },
      });
    }

    export function deleteNode(node) {
      const recursive = node.children_count > 0;
      dialog({
        title: ['Delete ', text(node.path), '?'], action: 'Delete', isDestructive: true,
        content: [
          h('p', `It is deleted only if it is still at revision ${node.revision}.`),
          recursive && h('label', h('input', { type: 'checkbox', required: true }),
            ` Also delete its children (${count(node.children_count)}) and everything below them`),
        ],
        async submit() {
          const result = await write('DELETE', nodeURL(node.path), { query: { recursive }, headers: condition(node) });
          location.hash = address('tree', node.path.slice(0, node.path.lastIndexOf('/')));
          return `Deleted ${plural(result.deleted_count, 'node')}`;
        },
      });
    }
    """#
