/// Topics and their messages.
let topicsJS: StaticString = #"""
    import { segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import {
      address, button, card, count, duration, facts, field, h, heading, link, plural, searchBox, size, table, text,
      update,
    } from './dom.js';
    import { action } from './session.js';
    import { preview, valueEditor, valueView } from './values.js';
    import { Pager } from './view.js';

    const messagesPerPage = 25;
    const topicURL = (name) => `v1/topics/${segment(name)}`;
    const retention = ({ messages, bytes, age_ms: age }) =>
      [plural(messages, 'message'), size(bytes), age && duration(age)].filter(Boolean).join(', ');

    function publish(name) {
      const input = h('input', { value: name, required: true, spellcheck: 'false', autocapitalize: 'off' });
      const editor = valueEditor();
      dialog({
        title: 'Publish a message', action: 'Publish', content: [field('Topic', input), editor.fields],
        async submit() {
          const { offset } = await write('POST', topicURL(input.value), { body: editor.read() });
          return `Published at offset ${offset}`;
        },
      });
    }

    function showMessage(message) {
      const content = card();
      const show = (format) => update(content, valueView(message, format, show));
      show();
      dialog({ title: `Message ${message.offset}`, content });
    }

    // Returns a function that renders the newest messages of a topic, or those that the user has paged back to.
    function messagesOf(view) {
      let pinnedEnd;
      const endAt = (offset) => () => {
        pinnedEnd = offset;
        view.refresh();
      };
      let [messages, messagesKey] = [[], ''];

      async function read(name, from, end) {
        const found = [];
        // Large messages cut a page short.
        while (from < end) {
          const lines = await view.get(topicURL(name), { from, limit: end - from }).catch((problem) => {
            if (problem.code !== 'compacted') throw problem;
            return [{ next: problem.offset }];
          });
          found.push(...lines.filter((line) => line.type === 'message'));
          if (!(lines.at(-1).next > from)) break;
          from = lines.at(-1).next;
        }
        return found.reverse();
      }

      return async (topic) => {
        const end = pinnedEnd > topic.first_offset ? Math.min(pinnedEnd, topic.next_offset) : topic.next_offset;
        const from = Math.max(topic.first_offset, end - messagesPerPage);
        const key = `${from} ${end} ${topic.bytes}`;
        if (key !== messagesKey) [messages, messagesKey] = [await read(topic.name, from, end), key];
        const rows = messages.map((message) =>
          [message.offset, preview(message), message.revision, button('View', () => showMessage(message))]);
        return [
          card(null, facts({
            Messages: count(topic.messages), Size: size(topic.bytes), 'First offset': topic.first_offset,
            'Next offset': topic.next_offset, 'Retains at most': retention(topic.retain),
          })),
          card(null,
            h('div.row', h('h2', 'Messages'),
              pinnedEnd == null ? button('Pause', endAt(end)) : button('Follow', endAt()),
              button('Older', endAt(from), { disabled: from <= topic.first_offset })),
            table(['Offset', 'Value', 'Revision', ''], rows, 'No messages are retained.')),
        ];
      };
    }

    // Shows the topic of this name, if there is one, and the topics below it.
    export function topicsPage(view) {
      const name = view.subject.slice(1);
      const pager = new Pager(view);
      const messages = messagesOf(view);
      async function load() {
        const listing = await pager.read('v1/topics', 'topics', { prefix: name || null });
        const own = listing.topics.find((topic) => topic.name === name);
        const rows = listing.topics.filter((topic) => topic !== own).map((topic) =>
          [link('topics', topic.name), count(topic.messages), size(topic.bytes), retention(topic.retain)]);
        const list = table(['Topic', 'Messages', 'Size', 'Retains at most'], rows,
          'No topics here. The first message creates its topic.');
        const showsList = !own || rows.length > 0;
        return [own && await messages(own), showsList && card(own && 'Topics below', list, listing.controls())];
      }
      return [
        heading(name ? [link('topics', '', 'Topics'), text(name)] : ['Topics'],
          searchBox('Topics at or below a name', '', (input) => location.assign(address('topics', input))),
          action('Publish', ['topics', 'write', view.subject], () => publish(name), { 'aria-keyshortcuts': 'n' })),
        view.live(load),
      ];
    }
    """#
