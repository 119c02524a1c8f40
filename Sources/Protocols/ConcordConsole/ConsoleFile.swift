/// A file of the web console. The files are string literals, so the server needs no resources beside it and the build
/// needs no generator.
package struct ConsoleFile: Sendable {
    /// The URL path at which the file is served.
    package let path: StaticString
    package let contentType: StaticString
    package let content: StaticString

    /// Allows only the member's own files and API. Trusted Types make the browser refuse to parse any string as HTML.
    package static let contentSecurityPolicy: StaticString = """
        default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
        base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
        require-trusted-types-for 'script'; trusted-types 'none'
        """

    package static let all: [ConsoleFile] = [
        ConsoleFile(path: "/", contentType: "text/html; charset=utf-8", content: indexHTML),
        ConsoleFile(path: "/console/icon.svg", contentType: "image/svg+xml", content: iconSVG),
        ConsoleFile(path: "/console/style.css", contentType: "text/css; charset=utf-8", content: styleCSS),
        script("/console/main.js", mainJS),
        script("/console/session.js", sessionJS),
        script("/console/api.js", apiJS),
        script("/console/view.js", viewJS),
        script("/console/dom.js", domJS),
        script("/console/dialogs.js", dialogsJS),
        script("/console/values.js", valuesJS),
        script("/console/cluster.js", clusterJS),
        script("/console/plots.js", plotsJS),
        script("/console/tree.js", treeJS),
        script("/console/editing.js", editingJS),
        script("/console/history.js", historyJS),
        script("/console/locks.js", locksJS),
        script("/console/leases.js", leasesJS),
        script("/console/services.js", servicesJS),
        script("/console/topics.js", topicsJS),
        script("/console/guards.js", guardsJS),
        script("/console/access.js", accessJS),
        script("/console/etcd.js", etcdJS),
        script("/console/consul.js", consulJS),
        script("/console/usage.js", usageJS),
        script("/console/schedules.js", schedulesJS),
    ]

    private static func script(_ path: StaticString, _ content: StaticString) -> ConsoleFile {
        ConsoleFile(path: path, contentType: "text/javascript; charset=utf-8", content: content)
    }
}
