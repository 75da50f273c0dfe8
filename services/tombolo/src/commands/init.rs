//! `tombolo init` writes the folders of a new cluster, or that of a further region. It calls no region.
//!
//! It prepares all folders in a temporary one, so a refusal leaves none behind. It overwrites nothing.

mod addition;
mod backups;
mod member;
mod placement;
mod plan;

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::slice;

use serde_json::json;
use tombolo_settings::Listener;
use tombolo_settings::Settings;
use tombolo_tls::{Authority, IssuedFiles, Validity};

pub(crate) use self::placement::Placement;
use self::placement::PlacementError;
use self::plan::ClusterPlan;
use super::CommandContext;
use crate::cli::{Init, OutputFormat};
use crate::failure::CliError;
use crate::output::{Grid, quoted};
use crate::profile::{ENVIRONMENT, Profile, TOKEN};

/// The operator's folder, with the authority and the token.
const ADMIN: &str = "admin";
const SETTINGS: &str = "tombolo.toml";
const CERTIFICATE_DAYS: u16 = 365;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Init) -> Result<(), CliError> {
    if let Some(region) = &arguments.add {
        return addition::run(cx, arguments, region);
    }
    let given = arguments.regions.iter().chain(&arguments.witnesses).cloned();
    let placed = Placement::arrange(given)?;
    let dir = &arguments.dir;
    let plan = ClusterPlan::new(arguments, placed).map_err(cannot_write(dir))?;
    let settings = check(&plan)?;
    let folders = || plan.placed.iter().map(|it| it.name.as_str()).chain([ADMIN]);
    if let Some(path) = folders().map(|it| dir.join(it)).find(|it| it.symlink_metadata().is_ok()) {
        return Err(CliError::FolderExists { path });
    }
    let staging = fs::create_dir_all(dir).and_then(|()| tempfile::tempdir_in(dir));
    let staging = staging.map_err(cannot_write(dir))?;
    write(&plan, staging.path())?;
    for folder in folders() {
        fs::rename(staging.path().join(folder), dir.join(folder)).map_err(cannot_write(dir))?;
    }
    Ok(print(cx, &plan, &settings)?)
}

impl From<PlacementError> for CliError {
    fn from(error: PlacementError) -> Self {
        usage(error.to_string())
    }
}

fn usage(detail: String) -> CliError {
    CliError::Usage { detail }
}

fn cannot_write(path: &Path) -> impl Fn(io::Error) -> CliError {
    |source| CliError::Write { path: path.to_owned(), source }
}

/// Checks that every region would start, and returns their settings.
fn check(plan: &ClusterPlan<'_>) -> Result<Vec<Settings>, CliError> {
    let mut checked = Vec::new();
    for own in &plan.placed {
        let settings = check_settings(&plan.settings(own, own.name.as_str()))?;
        own.check_redis_ports(&settings, &plan.placed)?;
        let shares_host = plan.placed.iter().any(|it| it != own && it.shares_host_with(own));
        if shares_host && plan.arguments.data_dir.is_some() {
            return Err(shared_data_dir(own));
        }
        checked.push(settings);
    }
    Ok(checked)
}

fn check_settings(text: &str) -> Result<Settings, CliError> {
    let settings =
        Settings::parse(text, Path::new(SETTINGS), []).map_err(|error| usage(error.to_string()))?;
    if settings.region.name.as_str() == ADMIN {
        return Err(usage(format!("no region can be named {ADMIN}: that is the token's folder")));
    }
    if settings
        .backup
        .directory
        .path()
        .is_some_and(|path| path.starts_with(&settings.region.data_dir))
    {
        return Err(usage(
            "--backup-dir must be outside the data directory, which a restore needs empty"
                .to_owned(),
        ));
    }
    Ok(settings)
}

fn shared_data_dir(region: &Placement) -> CliError {
    usage(format!("the regions on {} cannot share one --data-dir", region.host))
}

fn write(plan: &ClusterPlan<'_>, staging: &Path) -> Result<(), CliError> {
    let admin = staging.join(ADMIN);
    let failed = cannot_write(&plan.arguments.dir);
    write_admin(plan, &admin).map_err(&failed)?;
    let authority = Authority::create(&admin, &plan.arguments.cluster, Validity::days(3_650))?;
    let ca = Authority::files(&admin).certificate;
    for own in &plan.placed {
        let issued = authority.issue(
            own.name,
            slice::from_ref(&own.host),
            Validity::days(CERTIFICATE_DAYS),
        )?;
        let stem = issued.key.file_stem().unwrap_or_default().to_string_lossy();
        let folder = staging.join(own.name.as_str());
        write_region(&folder, &plan.settings(own, &stem), &ca, &issued).map_err(&failed)?;
    }
    Ok(())
}

fn write_admin(plan: &ClusterPlan<'_>, folder: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(folder)?;
    let destination = plan.arguments.dir.join(ADMIN);
    let regions = &plan.placed[..plan.arguments.regions.len()];
    let profile = Profile {
        urls: regions.iter().map(|region| (region.name, url(region, Listener::Api))).collect(),
        ca_file: &Authority::files(&destination).certificate,
        token: &plan.token.reveal(),
        folder: &destination,
    };
    profile.write(folder)
}

fn write_region(folder: &Path, settings: &str, ca: &Path, issued: &IssuedFiles) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(folder)?;
    fs::copy(ca, Authority::files(folder).certificate)?;
    for file in [&issued.certificate, &issued.key] {
        fs::rename(file, folder.join(file.file_name().unwrap_or_default()))?;
    }
    write_secret(&folder.join(SETTINGS), settings)
}

fn write_secret(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn url(region: &Placement, listener: Listener) -> String {
    format!("https://{}", region.address(listener))
}

/// Returns --dir as the output names it.
fn shown_dir(arguments: &Init) -> &Path {
    arguments.dir.strip_prefix(".").unwrap_or(&arguments.dir)
}

fn print(
    cx: &mut CommandContext<'_>,
    plan: &ClusterPlan<'_>,
    settings: &[Settings],
) -> io::Result<()> {
    let dir = shown_dir(plan.arguments);
    let admin = dir.join(ADMIN);
    let mut steps = backups::steps(&settings[0].backup);
    steps.extend([
        format!("Copy each folder to its machine, and run there: tombolo serve --config FOLDER/{SETTINGS}"),
        format!("Then check the cluster from here: . {} && tombolo doctor", quoted(admin.join(ENVIRONMENT))),
        format!("Keep the folder {} secret: it holds the authority's key and the first token.", quoted(&admin)),
    ]);
    report(cx, dir, plan.placed.iter().zip(settings), &steps)
}

/// Prints the regions whose folders are now in `dir`, and the operator's next steps.
fn report<'a>(
    cx: &mut CommandContext<'_>,
    dir: &Path,
    regions: impl IntoIterator<Item = (&'a Placement, &'a Settings)>,
    steps: &[String],
) -> io::Result<()> {
    let mut grid = Grid::new(["REGION", "FOLDER", "API", "CONSOLE"]);
    let mut listed = Vec::new();
    let mut redis_urls = Vec::new();
    let mut sentinels = Vec::new();
    for (region, settings) in regions {
        let name = region.name.to_string();
        let has_data = !settings.is_witness();
        let folder = dir.join(&name);
        let api = has_data.then(|| url(region, Listener::Api));
        let console = has_data.then(|| url(region, Listener::Admin) + "/console");
        let redis =
            settings.listen.redis.map(|_| format!("rediss://{}", region.address(Listener::Redis)));
        let sentinel = settings.listen.sentinel.map(|_| region.address(Listener::Sentinel));
        listed.push(json!({
            "region": name, "folder": folder.to_string_lossy(), "api": api, "console": console,
            "replication": region.address(Listener::Replication), "redis": redis,
            "sentinel": sentinel,
        }));
        redis_urls.extend(redis);
        sentinels.extend(sentinel);
        let [api, console] = [api, console].map(|it| it.unwrap_or("-".to_owned()));
        grid.row([name, quoted(&folder), api, console]);
    }
    if cx.printer.format == OutputFormat::Json {
        let admin = dir.join(ADMIN);
        let ca = Authority::files(&admin).certificate;
        let token = admin.join(TOKEN);
        let [ca, token] = [&ca, &token].map(|path| path.to_string_lossy());
        let report = json!({"regions": listed, "ca_file": ca, "token_file": token, "steps": steps});
        return cx.printer.line(&report.to_string());
    }
    cx.printer.grid(&mut grid)?;
    cx.printer.line("")?;
    if !redis_urls.is_empty() {
        let urls = redis_urls.join(" or ");
        cx.printer.line(&format!("Redis clients call {urls}, with a token as the password."))?;
    }
    if !sentinels.is_empty() {
        cx.printer.line(&format!("Their sentinels are {}.", sentinels.join(", ")))?;
    }
    cx.printer.line(&steps.join("\n"))
}
