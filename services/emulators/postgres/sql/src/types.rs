//! The supported PostgreSQL types, and how each is stored in SQLite.
//!
//! Out of scope: composite, range and domain types.

/// The SQLite storage class of a type's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqliteStorage {
    /// Booleans as 0 and 1; times as microseconds since 1970; dates as days since 1970.
    Integer,
    Real,
    /// Numerics in canonical decimal form under the collation `pg_numeric`; arrays as JSON.
    Text,
    /// Raw bytes, used for `bytea`.
    Blob,
}

/// A type's `pg_type` attributes, its name in error messages, and its SQLite storage class.
struct Row {
    oid: u32,
    name: &'static str,
    sql_name: &'static str,
    length: i16,
    storage: SqliteStorage,
}

macro_rules! types {
    ($(
        $(#[$doc:meta])*
        $ty:ident($oid:literal, $name:literal, $sql_name:literal, $length:literal, $storage:ident) $(of $element:ident)?,
    )*) => {
        /// A PostgreSQL type, by its name in `pg_type`.
        #[allow(missing_docs)]
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Ty {
            $($(#[$doc])* $ty,)*
        }

        /// All supported types.
        const NAMED: &[Ty] = &[$(Ty::$ty),*];

        impl Ty {
            fn row(self) -> &'static Row {
                match self {
                    $(Ty::$ty => &Row {
                        oid: $oid,
                        name: $name,
                        sql_name: $sql_name,
                        length: $length,
                        storage: $storage,
                    },)*
                }
            }

            /// Returns the element type if this is an array type.
            pub fn element(self) -> Option<Ty> {
                match self {
                    $($(Ty::$ty => Some(Ty::$element),)?)*
                    _ => None,
                }
            }
        }
    };
}

use SqliteStorage::{Blob, Integer, Real, Text};
use Ty as T;

// Columns: OID, name in `pg_type`, name as printed by `format_type`, length, storage class.
types! {
    Bool(16, "bool", "boolean", 1, Integer),
    Int2(21, "int2", "smallint", 2, Integer),
    Int4(23, "int4", "integer", 4, Integer),
    Int8(20, "int8", "bigint", 8, Integer),
    Float4(700, "float4", "real", 4, Real),
    Float8(701, "float8", "double precision", 8, Real),
    Numeric(1700, "numeric", "numeric", -1, Text),
    Text(25, "text", "text", -1, Text),
    Varchar(1043, "varchar", "character varying", -1, Text),
    Bpchar(1042, "bpchar", "character", -1, Text),
    Name(19, "name", "name", 64, Text),
    Bytea(17, "bytea", "bytea", -1, Blob),
    Timestamp(1114, "timestamp", "timestamp without time zone", 8, Integer),
    Timestamptz(1184, "timestamptz", "timestamp with time zone", 8, Integer),
    Date(1082, "date", "date", 4, Integer),
    Interval(1186, "interval", "interval", 16, Integer),
    Inet(869, "inet", "inet", -1, Text),
    Uuid(2950, "uuid", "uuid", 16, Text),
    Json(114, "json", "json", -1, Text),
    Jsonb(3802, "jsonb", "jsonb", -1, Text),
    Oid(26, "oid", "oid", 4, Integer),
    PgLsn(3220, "pg_lsn", "pg_lsn", 8, Integer),
    Void(2278, "void", "void", 4, Text),
    Int4Array(1007, "_int4", "integer[]", -1, Text) of Int4,
    Int8Array(1016, "_int8", "bigint[]", -1, Text) of Int8,
    TextArray(1009, "_text", "text[]", -1, Text) of Text,
    /// The type of a literal or parameter that has not been inferred yet.
    Unknown(705, "unknown", "unknown", -2, Text),
}

/// The numeric types, from narrowest to widest.
const NUMBERS: [Ty; 6] = [T::Int2, T::Int4, T::Int8, T::Numeric, T::Float4, T::Float8];

impl Ty {
    /// Returns all supported types.
    pub fn all() -> impl Iterator<Item = Ty> {
        NAMED.iter().copied()
    }

    /// Returns the type with this OID.
    pub fn from_oid(oid: u32) -> Option<Ty> {
        Self::all().find(|ty| ty.oid() == oid)
    }

    /// Returns the type with this `pg_type` name, such as `int4`.
    pub fn from_name(name: &str) -> Option<Ty> {
        Self::all().find(|ty| ty.name() == name)
    }

    pub fn oid(self) -> u32 {
        self.row().oid
    }

    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// Returns the type name used in error messages.
    pub fn sql_name(self) -> &'static str {
        self.row().sql_name
    }

    /// Returns `pg_type.typlen`.
    pub fn length(self) -> i16 {
        self.row().length
    }

    /// Returns the type's SQLite storage class.
    pub fn storage(self) -> SqliteStorage {
        self.row().storage
    }

    /// Returns the array type whose element is this type.
    pub fn array(self) -> Option<Ty> {
        Self::all().find(|ty| ty.element() == Some(self))
    }

    pub fn is_integer(self) -> bool {
        matches!(self, T::Int2 | T::Int4 | T::Int8)
    }

    /// Returns true for the types that support arithmetic.
    pub fn is_number(self) -> bool {
        NUMBERS.contains(&self)
    }

    pub fn is_string(self) -> bool {
        matches!(self, T::Text | T::Varchar | T::Bpchar | T::Name)
    }

    pub fn is_datetime(self) -> bool {
        matches!(self, T::Timestamp | T::Timestamptz | T::Date)
    }

    /// Returns text for `Unknown`, and any other type unchanged.
    pub fn or_text(self) -> Ty {
        match self {
            T::Unknown => T::Text,
            ty => ty,
        }
    }

    /// Returns the common type of an operator's two operands, if there is one (PostgreSQL manual,
    /// 10.2).
    pub fn common(self, other: Ty) -> Option<Ty> {
        match (self, other) {
            (T::Unknown, ty) | (ty, T::Unknown) => return Some(ty),
            (one, other) if one == other => return Some(one),
            _ => {}
        }
        if self.is_number() && other.is_number() {
            let higher = NUMBERS.into_iter().rfind(|ty| [self, other].contains(ty));
            // Mixing real with any other numeric type yields double precision.
            return higher.map(|ty| if ty == T::Float4 { T::Float8 } else { ty });
        }
        if self.is_string() && other.is_string() {
            return Some(T::Text);
        }
        if self.is_datetime() && other.is_datetime() {
            return if [self, other].contains(&T::Timestamptz) {
                Some(T::Timestamptz)
            } else {
                Some(T::Timestamp)
            };
        }
        if let (Some(one), Some(other)) = (self.element(), other.element()) {
            return one.common(other)?.array();
        }
        let is_oid = |ty: Ty| ty == T::Oid || ty.is_integer();
        ([self, other].contains(&T::Oid) && is_oid(self) && is_oid(other)).then_some(T::Oid)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypedColumn {
    pub name: String,
    pub ty: Ty,
    /// `atttypmod`: n + 4 for varchar(n), the packed precision and scale for numeric, otherwise -1.
    pub typmod: i32,
}

impl TypedColumn {
    /// Creates a column without a type modifier.
    pub fn new(name: impl Into<String>, ty: Ty) -> Self {
        Self { name: name.into(), ty, typmod: -1 }
    }
}
