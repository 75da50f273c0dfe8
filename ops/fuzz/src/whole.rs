//! Fuzzes the files, the lines and the cursors of whole exports.

use tombolo_api::bodies::parse_definition;
use tombolo_datatypes::DataType;
use tombolo_files::whole::{ExportCursor, ExportFileError, ExportReader, LineError, WholeLine};

use crate::property::check_error;

/// Reads `bytes` as a file, and each of its lines alone, for the type that the file names.
pub fn whole(bytes: &[u8]) {
    if let Err(error) = read_file(bytes) {
        check_error(&error);
    }
    let text = String::from_utf8_lossy(bytes);
    let is_named = |data_type: &DataType| text.contains(&format!("\"{data_type}\"}}"));
    let data_type = DataType::ALL.into_iter().find(is_named).unwrap_or(DataType::Redis);
    for line in text.lines() {
        drop(ExportCursor::decode(line));
        if let Err(error) = plan_write(line, data_type) {
            check_error(&error);
        }
    }
}

fn read_file(bytes: &[u8]) -> Result<(), ExportFileError> {
    let (mut reader, _) = ExportReader::open(bytes)?;
    while reader.next_line()?.is_some() {}
    Ok(())
}

fn plan_write(text: &str, data_type: DataType) -> Result<(), LineError> {
    let line = WholeLine::parse(text, data_type)?;
    let definition = format!(r#"{{"type":"{data_type}"}}"#);
    let Ok(shape) = parse_definition(definition.as_bytes(), &[]) else {
        unreachable!("{definition} is a definition");
    };
    line.check_values(&shape, 32, 32)?;
    line.into_write(&shape, None, 0).map(drop)
}
