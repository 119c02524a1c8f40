extension Markup {
    /// The style sheet of the report and the index.
    static let style: Markup = """
        :root {
          color-scheme: light dark;
          --page: #f5f6f9; --card: #fff; --line: #dfe2ea; --text: #1b2030; --muted: #5d6579;
          --accent: #3a5fcf; --good: #11703f; --warn: #a86200; --bad: #c81e2d; --fault: #8650d6;
        }
        @media (prefers-color-scheme: dark) {
          :root {
            --page: #101319; --card: #191d26; --line: #2d3342; --text: #e4e7ef; --muted: #9aa3b8;
            --accent: #86a4ff; --good: #5fd396; --warn: #f0b85a; --bad: #ff7a84; --fault: #b78cf7;
          }
        }
        * { box-sizing: border-box; }
        body { margin: 0; background: var(--page); color: var(--text); font: 14px/1.5 system-ui, sans-serif; }
        main { max-width: 1240px; margin: auto; padding: 24px; }
        h1, h2, p, pre, dl, dd { margin: 0; }
        h1, p, pre, code, dd { overflow-wrap: anywhere; }
        h1 { font-size: 22px; }
        h2 { font-size: 16px; }
        a { color: var(--accent); }
        code, pre { font: 13px/1.5 ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; }
        pre { margin-top: 12px; padding: 10px; border-radius: 6px; background: var(--page); white-space: pre-wrap; }
        section { margin-top: 16px; padding: 16px 20px; border: 1px solid var(--line); border-radius: 10px; }
        section { background: var(--card); }
        .ok { --tone: var(--accent); }
        .fail { --tone: var(--muted); }
        .valid, .delivery { --tone: var(--good); }
        .unknown { --tone: var(--warn); }
        .violated { --tone: var(--bad); }
        path.unknown, .legend .unknown { --tone: #eda100; }
        .fault { --tone: var(--fault); }
        b { color: var(--tone); }
        .verdict { border-left: 5px solid var(--tone); }
        .verdict h2 { color: var(--tone); font-size: 20px; }
        .verdict p { margin-top: 4px; font-size: 16px; }
        .command { user-select: all; }
        .note { margin-bottom: 10px; color: var(--muted); }
        dl { display: flex; flex-wrap: wrap; gap: 8px 32px; margin-top: 14px; }
        dt, th, small { color: var(--muted); font-size: 12px; font-weight: 400; }
        summary { padding: 8px 0; color: var(--accent); cursor: pointer; }
        table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
        th, td { padding: 7px 16px 7px 0; text-align: left; vertical-align: baseline; }
        tbody tr { border-top: 1px solid var(--line); }
        time { white-space: nowrap; }

        .steps { margin: 0; padding: 0; list-style: none; }
        .steps li { display: grid; grid-template-columns: 3fr 2fr; gap: 6px 20px; align-items: center; }
        .steps li { padding: 8px 0; border-top: 1px solid var(--line); }
        .track { border-radius: 4px; background: var(--page); }
        .track i { display: block; height: 14px; border-radius: 4px; background: var(--tone); }

        .legend { display: flex; flex-wrap: wrap; align-items: center; gap: 4px 16px; margin-bottom: 8px; }
        .legend span::before { content: "■ "; color: var(--tone); }
        .legend div { margin-left: auto; }
        .plots { overflow-x: auto; }
        section:has(#zoom-4:checked) figure { width: 400%; }
        section:has(#zoom-16:checked) figure { width: 1600%; }
        figure { display: grid; grid-template-columns: 84px minmax(0, 1fr); margin: 0; }
        figcaption { grid-column: 1 / 3; position: sticky; left: 0; width: fit-content; margin: 6px 0 12px; }
        figcaption { font-weight: 600; }
        .y { position: sticky; left: 0; background: var(--card); }
        .x { position: relative; grid-column: 2; height: 26px; }
        .x small, .y small { position: absolute; font-size: 11px; white-space: nowrap; }
        .y small { right: 6px; max-width: 78px; overflow: hidden; text-overflow: ellipsis; translate: 0 -50%; }
        .x small { top: 3px; translate: -50%; }
        .x .fine { display: none; }
        section:has(#zoom-4:checked, #zoom-16:checked) .fine { display: block; }
        svg { display: block; width: 100%; }
        path { fill: none; stroke: var(--tone, var(--line)); vector-effect: non-scaling-stroke; }
        .bars { fill: var(--tone); stroke-width: .4; opacity: .55; }
        .dots { stroke-width: 2.5; stroke-linecap: round; opacity: .7; }
        .curve { stroke-width: 1.6; stroke-linejoin: round; }
        .bars.violated { stroke-width: 5; opacity: 1; }
        .curve.violated { stroke-dasharray: 4 3; }
        rect { fill: var(--fault); opacity: .13; }

        @media (max-width: 700px) {
          main, section { padding: 12px; }
          figure { grid-template-columns: 58px minmax(0, 1fr); }
          .y small { max-width: 52px; }
          .steps li { grid-template-columns: 1fr; }
          thead, td:empty { display: none; }
          tr { display: flex; flex-wrap: wrap; gap: 4px 18px; padding: 10px 0; }
          td { padding: 0; overflow-wrap: anywhere; }
          td:first-child { width: 100%; }
          td + td::before { content: attr(data-label); display: block; color: var(--muted); font-size: 12px; }
        }
        """
}
