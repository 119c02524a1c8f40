/// Live updates and pagination.
let viewJS: StaticString = #"""
    import { request, sleep } from './api.js';
    import { explain } from './dialogs.js';
    import { button, count, h, muted, update } from './dom.js';

    export const pageLength = 100;
    const pollMilliseconds = 500;
    // A watch does not cover everything on a page, such as the number of grandchildren.
    const watchedPollMilliseconds = 2000;
    // The shortest pause between reloads, however often the data changes.
    const pauseMilliseconds = 150;
    // A watch that delivers this much costs more than polling, so it is suspended for a while.
    const watchBytesMax = 256 * 1024;

    // One visit to a page. Its requests end when the user leaves.
    export class View {
      #controller = new AbortController();
      #isWatching = false;
      #isOutdated = false;
      #wake;
      signal = this.#controller.signal;

      constructor(subject, parameters) {
        Object.assign(this, { subject, parameters });
        addEventListener('written', this.refresh, { signal: this.signal });
        document.addEventListener('visibilitychange', this.refresh, { signal: this.signal });
      }

      get = (url, query) => request('GET', url, { query, signal: this.signal });

      refresh = () => {
        this.#isOutdated = true;
        this.#wake?.();
      };

      close() {
        this.#controller.abort();
        this.refresh();
      }

      // Returns an element that shows the result of `load` and keeps it current.
      live(load, interval = pollMilliseconds) {
        const [problems, content] = [h('div.stack.problems'), h('div.stack', muted('Loading…'))];
        this.#reload(load, interval, problems, content);
        return h('div.stack', problems, content);
      }

      async #reload(load, interval, problems, content) {
        while (!this.signal.aborted) {
          this.#isOutdated = false;
          let problem;
          try {
            if (!document.hidden) update(content, await load());
          } catch (error) {
            problem = error;
            if (!problem.isTransient) update(content);
          }
          update(problems, problem && explain(problem));
          content.classList.toggle('stale', Boolean(problem));
          await sleep(pauseMilliseconds);
          if (this.#isOutdated) continue;
          const delay = this.#isWatching && !problem ? watchedPollMilliseconds : interval;
          await new Promise((resolve) => {
            this.#wake = resolve;
            // Repeating a denied request would only fill the audit log.
            if (!problem?.isDenial) setTimeout(resolve, delay - pauseMilliseconds);
          });
        }
      }

      // Reloads whenever the stream delivers something. All tabs of a browser share six connections to a host,
      // so only the focused tab holds a stream. Other visible tabs poll, and hidden ones send nothing.
      async watch(method, url, options) {
        while (!this.signal.aborted) {
          try {
            if (document.hasFocus() && !document.hidden) await this.#follow(method, url, options);
          } catch (problem) {
            if (problem.status && !problem.isTransient) return;
          }
          await sleep(2000);
        }
      }

      async #follow(method, url, options) {
        const stream = new AbortController();
        const signal = AbortSignal.any([this.signal, stream.signal]);
        addEventListener('blur', () => stream.abort(), { signal });
        document.addEventListener('visibilitychange', () => stream.abort(), { signal });
        try {
          const reader = (await request(method, url, { ...options, signal, isStream: true })).body.getReader();
          this.#isWatching = true;
          for (let bytes = 0; bytes < watchBytesMax;) {
            // The first reload covers changes between the page's first read and the start of the watch.
            this.refresh();
            const { done, value } = await reader.read();
            if (done) break;
            bytes += value.length;
          }
        } finally {
          stream.abort();
          if (this.#isWatching) this.refresh();
          this.#isWatching = false;
        }
      }
    }

    // Walks a listing one page at a time, so that the size of the document does not depend on the data.
    export class Pager {
      #pages = [{ offset: 0 }];

      constructor(view) { this.view = view; }

      get cursor() { return this.#pages.at(-1).next; }

      // Reads the current page of an API listing whose entries are in the field `name`.
      async read(url, name, query) {
        const pages = this.#pages;
        const { next } = pages.at(-1);
        try {
          const listing = await this.view.get(url, { limit: pageLength, ...query, next });
          const controls = (total) => this.#controls(pages, listing[name].length, listing.next, total);
          return { ...listing, isFirst: !next, controls };
        } catch (problem) {
          if (problem.isTransient || !next) throw problem;
          // The cursor's revision has become too old.
          this.#pages = pages.slice(0, 1);
          return this.read(url, name, query);
        }
      }

      // Pages through a list that the API returns whole.
      slice(all) {
        const pages = this.#pages.filter(({ offset }) => !offset || offset < all.length);
        const { offset } = pages.at(-1);
        const items = all.slice(offset, offset + pageLength);
        return [items, this.#controls(pages, items.length, offset + pageLength < all.length, all.length)];
      }

      #controls(pages, length, next, total) {
        const { offset } = pages.at(-1);
        const show = (target) => () => {
          this.#pages = target;
          this.view.refresh();
        };
        return (next || pages.length > 1) && h('div.row',
          h('small.grow', `${count(offset + 1)}–${count(offset + length)}`, total > 0 && ` of ${count(total)}`),
          button('Previous', show(pages.slice(0, -1)), { disabled: pages.length === 1 }),
          button('Next', show([...pages, { next, offset: offset + length }]), { disabled: !next }));
      }
    }
    """#
