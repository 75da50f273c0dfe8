//! Reads the output of `-h`.

/// The groups of the program's own help in which each command has a line.
const DESCRIBED: [&str; 4] = ["Commands:", "Start:", "Data:", "Operate:"];

/// Returns the subcommands that `help` lists, without `help` itself.
pub(crate) fn listed_commands(help: &str) -> Vec<&str> {
    let mut section = "";
    let mut names = Vec::new();
    for line in help.lines() {
        if !line.starts_with("  ") {
            section = line;
        } else if section.starts_with("More") {
            names.extend(line.rsplit("  ").next().unwrap().split(',').map(str::trim));
        } else if DESCRIBED.contains(&section) && !line.starts_with("   ") {
            names.extend(line.split_whitespace().next());
        }
    }
    names.retain(|name| !["", "help"].contains(name));
    names
}
