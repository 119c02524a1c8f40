/// The page frame, which `main.js` fills.
let indexHTML: StaticString = #"""
    <!doctype html>
    <html lang="en">
    <head>
      <meta charset="utf-8">
      <meta name="viewport" content="width=device-width, initial-scale=1">
      <title>Concord</title>
      <link rel="icon" href="console/icon.svg">
      <link rel="stylesheet" href="console/style.css">
      <script type="module" src="console/main.js"></script>
    </head>
    <body>
      <header>
        <a class="brand" href="#/cluster"><img src="console/icon.svg" alt="" width="24" height="24">Concord</a>
        <nav id="navigation" aria-label="Pages"></nav>
        <span id="connection" role="status"></span>
        <button id="shortcuts" class="quiet" aria-label="Keyboard shortcuts">?</button>
        <button id="theme" class="quiet" aria-label="Switch between light and dark">◐</button>
        <button id="account" hidden>Sign in</button>
      </header>
      <div id="outage"></div>
      <main tabindex="-1">
        <noscript>The console needs JavaScript. The API is under /v1.</noscript>
        <p id="unloaded">The console's scripts did not load. Behind a proxy, start each member with
          <code>--allowed-origin</code> and the address of this page, and end a path prefix with a slash.</p>
      </main>
      <div id="toast" role="status"></div>
    </body>
    </html>
    """#

/// The logo and the icon of the tab.
let iconSVG: StaticString = #"""
    <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" fill="#fff">
      <rect width="32" height="32" rx="8" fill="#4459d8"/>
      <path d="M16 9 9 22h14z" fill="none" stroke="#fff" stroke-width="1.6"/>
      <circle cx="16" cy="9" r="3.6"/><circle cx="9" cy="22" r="3"/><circle cx="23" cy="22" r="3"/>
    </svg>
    """#
